import type { UiSession, UiSessions } from "./sessions.ts";
import type { Backend } from "../backend.ts";
import type { Clock } from "../../base/clock.ts";

export interface Origin {
  /** The browser's address. */
  readonly address: string;
  readonly signal: AbortSignal;
}

/** Begins, checks and ends the dashboard's sessions. The feature `accounts` implements it. */
export interface Logins {
  /** What the login page offers besides links. */
  ways(): Promise<{ passwords: boolean; signOn: string | null }>;
  byLink(secret: string, origin: Origin): Promise<UiSession>;
  byPassword(name: string, password: string, origin: Origin, code?: string): Promise<UiSession>;
  beginSignOn(redirectUri: string): Promise<{ url: string; state: string }>;
  bySignOn(answer: string, origin: Origin): Promise<UiSession>;
  confirm(session: UiSession): Promise<void>;
  end(session: UiSession, signal: AbortSignal): Promise<void>;
  close(): void;
}

export interface LoginParts {
  readonly backend: Backend;
  readonly sessions: UiSessions;
  readonly clock: Clock;
}

export type OpenLogins = (parts: LoginParts) => Logins;
