import type { RecordSeal } from "@/src/features/backups/records/model/stack_backup.ts";

/** Hides nothing, and takes no real time. */
export const fakeSeal: RecordSeal = { seal: async (text) => text, open: async (text) => text };
