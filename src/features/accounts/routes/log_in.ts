import { FleetError } from "../../../base/errors.ts";
import { isCurrent, personOf } from "../model/user.ts";
import type { User } from "../model/user.ts";
import type { View } from "../../../model/view.ts";
import type { Passwords } from "./passwords.ts";
import type { Backend } from "../../../api/backend.ts";
import { SESSION_LIFE_MS } from "../../../api/ui/sessions.ts";
import type { Link, UiRole, UiSession, UiSessions } from "../../../api/ui/sessions.ts";

export interface Origin {
  /** The browser's address. */
  readonly address: string;
  readonly signal: AbortSignal;
}

export interface LogInOptions {
  readonly backend: Backend;
  readonly sessions: UiSessions;
  readonly passwords: Passwords;
  readonly nowMs: () => number;
}

/** Begins, checks and ends sessions of the dashboard. */
export class LogIn {
  readonly #options: LogInOptions;

  constructor(options: LogInOptions) {
    this.#options = options;
  }

  /** @throws FleetError unauthorized */
  async byLink(secret: string, origin: Origin): Promise<UiSession> {
    const { sessions, backend } = this.#options;
    const link = sessions.takeLink(secret);
    const { account } = link;
    if (!account) return sessions.open(link);
    const { value: user } = await backend.read((view) => view.get("user", account.id));
    if (!user) throw new FleetError("unauthorized", `the account ${link.user} was removed`);
    return account.session === undefined
      ? await this.of(user, origin)
      : this.#continue(user, account.session, link);
  }

  /**
   * Logs in with an account name and a password.
   * @throws FleetError unauthorized if the name or password is wrong, or the account has just
   * changed
   * @throws FleetError forbidden if the account is disabled
   * @throws FleetError unavailable after too many wrong passwords
   */
  async byPassword(typed: string, password: string, origin: Origin): Promise<UiSession> {
    const { backend, passwords } = this.#options;
    // Phone keyboards add a space after a word. Trimming is safe: no name ends with a space.
    const name = typed.trim();
    const { value: user } = await backend.read((view) => view.byName("user", name));
    const { address } = origin;
    if (!await passwords.check(password, { name, address, hash: user?.Password }) || !user) {
      backend.log("warn", `a wrong name or password for the dashboard, from ${address}`);
      throw new FleetError("unauthorized", "the name or the password is wrong");
    }
    return await this.of(user, origin);
  }

  /**
   * Starts a session that is valid on every manager.
   * @throws FleetError forbidden for a disabled account, unauthorized if the account has just
   * changed
   */
  async of(user: User, { address, signal }: Origin): Promise<UiSession> {
    const { backend, nowMs } = this.#options;
    const args = { id: user.ID, lifeMs: SESSION_LIFE_MS, from: address };
    const actor = `${user.Spec.Name} (dashboard)`;
    const { session } = await backend.call("user.log-in", args, signal, actor);
    // The account's rights and password may have changed since `user` was read.
    const { value: now } = await backend.read((view) => view.get("user", user.ID));
    if (!now || now.Password !== user.Password || !hasSession(now, session, nowMs())) throw ended();
    return this.#open(now, session);
  }

  /** Resumes a session that was started on another manager. */
  #continue(user: User, session: string, link: Link): UiSession {
    if (!hasSession(user, session, this.#options.nowMs())) throw ended();
    return this.#open(user, session, link);
  }

  #open(user: User, session: string, link?: Link): UiSession {
    const person = { ...personOf(user), session };
    const role: UiRole = person.role === "administrator" ? "operator" : "read-only";
    const { sessions } = this.#options;
    return sessions.open({ role, user: person.name, person, continued: link?.continued });
  }

  /** @throws FleetError unauthorized when the person's session was ended anywhere in the cluster */
  async confirm({ id, person }: UiSession): Promise<void> {
    if (!person) return;
    const { backend, sessions, nowMs } = this.#options;
    const look = (view: View) => {
      const user = view.get("user", person.id);
      return user !== undefined && hasSession(user, person.session ?? "", nowMs());
    };
    if ((await backend.read(look)).value) return;
    sessions.end(id);
    throw ended();
  }

  /** Ends a session on all managers. */
  async end({ id, person }: UiSession, signal: AbortSignal): Promise<void> {
    const { backend, sessions } = this.#options;
    sessions.end(id);
    if (person?.session === undefined) return;
    const args = { id: person.id, session: person.session };
    await backend.call("user.end-sessions", args, signal, `${person.name} (dashboard)`);
  }
}

const hasSession = ({ Spec, Sessions }: User, session: string, nowMs: number): boolean =>
  !Spec.Disabled && Sessions.some((one) => one.ID === session && isCurrent(one, nowMs));

const ended = () => new FleetError("unauthorized", "your session has ended: log in again");
