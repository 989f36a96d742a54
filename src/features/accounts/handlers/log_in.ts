import { FleetError } from "@/src/base/errors.ts";
import { isCurrent, personOf, type User } from "../model/user.ts";
import type { View } from "@/src/model/view.ts";
import type { Passwords } from "./passwords.ts";
import { type Link, SESSION_LIFE_MS, type UiRole, type UiSession } from "@/src/api/ui/sessions.ts";
import type { LoginParts, Logins, OpenLogins, Origin } from "@/src/api/ui/logins.ts";
import { noteWrongPassword } from "@/src/api/access/refusals.ts";
import { asActor } from "@/src/api/backend_wrappers.ts";
import { checkCode } from "./codes.ts";
import { type SignOnProvider, SignOns } from "./sign_on_page.ts";

export const logins = (passwords: Passwords, provider: SignOnProvider): OpenLogins => (parts) =>
  new LogIn({ ...parts, passwords }, provider);

/** The audit log names no person for a wrong password, because anybody can have typed it. */
const STRANGER = "a visitor (dashboard)";

type Options = LoginParts & { readonly passwords: Passwords };

class LogIn implements Logins {
  readonly close: () => void;
  readonly #options: Options;
  readonly #signOns: SignOns<unknown>;

  constructor(options: Options, provider: SignOnProvider) {
    const { backend, sessions, clock } = this.#options = options;
    this.#signOns = new SignOns(backend, clock, provider);
    this.close = backend.watch((changes) => {
      for (const { table, op, object } of changes) {
        if (table !== "user") continue;
        const known = op === "remove" || object.Spec.Disabled ? [] : object.Sessions;
        sessions.keepOnly(object.ID, new Set(known.map(({ ID }) => ID)));
      }
    });
  }

  async ways(): ReturnType<Logins["ways"]> {
    const { value: passwords } = await this.#options.backend.read((view) =>
      [...view.all("user")].some(({ Password }) => Password !== undefined)
    );
    return { passwords, signOn: await this.#signOns.name() ?? null };
  }

  beginSignOn(redirectUri: string): ReturnType<Logins["beginSignOn"]> {
    return this.#signOns.begin(redirectUri);
  }

  async bySignOn(answer: string, origin: Origin): Promise<UiSession> {
    return await this.of(await this.#signOns.finish(answer, origin.signal), origin);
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
   * Logs in with an account name, a password and, if the account has a second factor, a code.
   * @throws FleetError unauthorized if the name or password is wrong, or the account has just
   * changed
   * @throws FleetError forbidden if the account is disabled
   * @throws FleetError unavailable after too many wrong passwords
   */
  async byPassword(
    typed: string,
    password: string,
    origin: Origin,
    code?: string,
  ): Promise<UiSession> {
    const { backend, passwords, clock } = this.#options;
    // Phone keyboards add a space after a word. Trimming is safe: no name ends with a space.
    const name = typed.trim();
    const { value: user } = await backend.read((view) => view.byName("user", name));
    const { address } = origin;
    if (!await passwords.check(password, { name, address, hash: user?.Password }) || !user) {
      backend.log("warn", `a wrong name or password for the dashboard, from ${address}`);
      noteWrongPassword(asActor(backend, STRANGER), user?.ID, `from ${address}`);
      throw new FleetError("unauthorized", "the name or the password is wrong");
    }
    await checkCode(backend, user, { code, nowMs: clock.now(), kind: "unauthorized" });
    return await this.of(user, origin);
  }

  /**
   * Starts a session that is valid on every manager.
   * @throws FleetError forbidden for a disabled account, unauthorized if the account has just
   * changed
   */
  async of(user: User, { address, signal }: Origin): Promise<UiSession> {
    const { backend, clock } = this.#options;
    const args = { id: user.ID, lifeMs: SESSION_LIFE_MS, from: address };
    const actor = `${user.Spec.Name} (dashboard)`;
    const { session } = await backend.call("user.log-in", args, signal, actor);
    // The account's rights and password may have changed since `user` was read.
    const { value: now } = await backend.read((view) => view.get("user", user.ID));
    const isSame = now?.Password === user.Password && now?.Factor?.Secret === user.Factor?.Secret;
    if (!now || !isSame || !hasSession(now, session, clock.now())) {
      throw ended();
    }
    return this.#open(now, session);
  }

  /** Resumes a session that was started on another manager. */
  #continue(user: User, session: string, link: Link): UiSession {
    if (!hasSession(user, session, this.#options.clock.now())) throw ended();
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
    const { backend, sessions, clock } = this.#options;
    const look = (view: View) => {
      const user = view.get("user", person.id);
      return user !== undefined && hasSession(user, person.session ?? "", clock.now());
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
