import { auditRefusal, isRefusal, performAudited } from "../../core/control/audit.ts";
import type { Asker, ControlContext } from "../../core/control/context.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "../../core/control/methods.ts";
import { perform } from "../../core/control/perform.ts";

/**
 * Maximum number of concurrent audit-log writes for refused calls. Refusals beyond the limit are
 * not recorded, because a flood of entries would not help a reader of the log.
 */
const MAX_NOTES = 16;
let notes = 0;

/**
 * Performs a control method in one transaction. If the call comes from a user, the same transaction
 * adds an entry to the audit log (`volume.report` is never logged). If the call is refused, the
 * refusal is logged in a separate transaction.
 */
export function performAsUser<M extends ControlMethod>(
  write: <T>(run: (context: ControlContext) => T) => Promise<T>,
  { method, args, asker }: { method: M; args: ControlArgs<M>; asker: Asker | undefined },
): Promise<ControlResult<M>> {
  if (!asker || method === "volume.report") {
    return write((context) => perform(context, method, args));
  }
  if (method === "access.refuse") {
    const { method: asked, about, refusal } = args as ControlArgs<"access.refuse">;
    return write((context) => {
      auditRefusal(context, asked, about, asker, refusal);
      return perform(context, method, args);
    });
  }
  return write((context) => performAudited(context, method, args, asker)).catch(
    (error: unknown) => {
      if (isRefusal(error) && notes < MAX_NOTES) {
        notes++;
        const refused = (context: ControlContext) =>
          auditRefusal(context, method, args, asker, error.message);
        // The caller gets the refusal at once, whether or not its audit entry can be written.
        void write(refused).catch(() => {}).finally(() => notes--);
      }
      throw error;
    },
  );
}
