import type { BACKUP_CALLS } from "@/src/features/backups/repository/model/backup_calls.ts";
import type { Infer } from "@/src/model/json.ts";

type Args<Name extends keyof typeof BACKUP_CALLS> = Infer<typeof BACKUP_CALLS[Name]["args"]>;

/** The parameter `request` of any call about backups, as a fake node sees it. */
export type BackupRequest =
  & Pick<Args<"backup-open">, "access">
  & Partial<
    & Args<"backup-open">
    & Args<"backup-save">
    & Args<"backup-after">
    & Args<"backup-tidy">
    & Args<"backup-recall">
  >;
