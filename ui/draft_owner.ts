/** Keeps a tab's drafts from the next person who uses the tab. */
import type { Session } from "./api.ts";

export const DRAFT_PREFIX = "fleet draft ";
const OWNER = "drafts of";
const LAST_LOG_OUT = "last log-out";

/** Ends the drafts of all tabs, also of those that show another site at the moment. */
export function noteLogOut(): void {
  localStorage.setItem(LAST_LOG_OUT, String(Date.now()));
  dropForeignDrafts(undefined);
}

/**
 * A draft waits for its own person after a session has expired. It ends with a log-out in any tab,
 * and when somebody else logs in.
 */
export function dropForeignDrafts(session: Session | undefined): void {
  const owner = session && `${session.person?.role ?? session.role} ${session.user}`;
  const lastLogOut = localStorage.getItem(LAST_LOG_OUT) ?? "";
  const formerOwner = sessionStorage.getItem(OWNER);
  const isSameOwner = owner === undefined || owner === formerOwner;
  if (!isSameOwner || lastLogOut !== sessionStorage.getItem(LAST_LOG_OUT)) {
    const keys = Object.keys(sessionStorage).filter((key) => key.startsWith(DRAFT_PREFIX));
    for (const key of keys) sessionStorage.removeItem(key);
  }
  sessionStorage.setItem(LAST_LOG_OUT, lastLogOut);
  if (owner !== undefined) sessionStorage.setItem(OWNER, owner);
}
