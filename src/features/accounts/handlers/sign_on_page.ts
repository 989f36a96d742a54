import type { Clock } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { isUserName } from "../core/users.ts";
import { isLimited, type User, type UserSpec } from "../model/user.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Backend } from "@/src/api/backend.ts";
import type { SignOn, SignOnRule } from "@/src/model/access/sign_on.ts";

type Claims = Readonly<Record<string, unknown>>;

/**
 * An OpenID Connect client for the provider. `Begun` is the data that the client keeps between the
 * start and the end of a login.
 */
export interface SignOnProvider<Begun = unknown> {
  begin(
    signOn: SignOn,
    redirectUri: string,
  ): Promise<{ readonly url: string; readonly state: string; readonly begun: Begun }>;
  finish(
    signOn: SignOn,
    answer: {
      readonly redirectUri: string;
      readonly state: string;
      readonly begun: Begun;
      readonly query: string;
    },
  ): Promise<Claims>;
}

/** How long a person can take to log in at the provider. */
const PATIENCE_MS = 10 * 60_000;
/**
 * The maximum number of pending logins. When the limit is exceeded, the oldest login is dropped.
 */
const MAX_BEGUN = 1_000;
const ACTOR = "single sign-on";
/** The maximum length of an account name. */
const MAX_NAME = 64;

/** Logs people in through the single sign-on provider, and finds their accounts. */
export class SignOns<Begun> {
  readonly #backend: Backend;
  readonly #clock: Clock;
  readonly #provider: SignOnProvider<Begun>;
  readonly #begun = new Map<string, { begun: Begun; redirectUri: string; untilMs: number }>();

  constructor(backend: Backend, clock: Clock, provider: SignOnProvider<Begun>) {
    this.#backend = backend;
    this.#clock = clock;
    this.#provider = provider;
  }

  /**
   * Returns the provider name to show on the login page, or undefined if single sign-on is not set
   * up.
   */
  async name(): Promise<string | undefined> {
    return (await this.#backend.read((view) => clusterOf(view)?.SignOn?.Name)).value;
  }

  /**
   * Begins a login. Returns the address of the provider's page, and the `state` value that the
   * provider's callback must contain.
   */
  async begin(redirectUri: string): Promise<{ readonly url: string; readonly state: string }> {
    const { url, state, begun } = await this.#provider.begin(await this.#settings(), redirectUri);
    const untilMs = this.#clock.now() + PATIENCE_MS;
    this.#begun.set(state, { begun, redirectUri, untilMs });
    for (const oldest of this.#begun.keys()) {
      if (this.#begun.size <= MAX_BEGUN) break;
      this.#begun.delete(oldest);
    }
    return { url, state };
  }

  /**
   * Finishes a login when the provider redirects the person back, and returns their account.
   * @throws FleetError unauthorized if the login is unknown or took too long, forbidden if the
   * person gets no account
   */
  async finish(query: string, signal: AbortSignal): Promise<User> {
    const state = new URLSearchParams(query).get("state") ?? "";
    const found = this.#begun.get(state);
    this.#begun.delete(state);
    if (!found || found.untilMs <= this.#clock.now()) {
      throw new FleetError(
        "unauthorized",
        "this login took too long, or began elsewhere: try again",
      );
    }
    const signOn = await this.#settings();
    const claims = await this.#provider.finish(signOn, { ...found, state, query });
    return await this.#accountOf(signOn, claims, signal);
  }

  async #settings(): Promise<SignOn> {
    const { value } = await this.#backend.read((view) => clusterOf(view)?.SignOn);
    if (value) return value;
    throw new FleetError("not-found", "single sign-on is not set up");
  }

  /**
   * The person's account. An account that an administrator created is returned unchanged. Any other
   * account is created, updated or disabled according to the rules in the sign-on settings.
   * @throws FleetError forbidden if neither an administrator nor a rule gives the person a role
   */
  async #accountOf(signOn: SignOn, claims: Claims, signal: AbortSignal): Promise<User> {
    const { value: user } = await this.#backend.read((view) => userOf(view, signOn, claims));
    if (user && !user.ByRule) return user;
    const subject = text(claims["sub"]);
    const name = user?.Spec.Name ??
      (text(claims["preferred_username"]) || text(claims["email"]) || subject);
    const rule = ruleFor(signOn, claims);
    if (!rule && user) {
      // A disabled account keeps its name and its tokens, in case the person gets the role again.
      const args = { id: user.ID, change: { Disabled: true } };
      await this.#backend.call("user.update", args, signal, ACTOR);
      throw new FleetError("forbidden", `${signOn.Name} no longer gives ${name} a role here`);
    }
    if (!rule) throw new FleetError("forbidden", noAccount(name, signOn, claims));
    // A limited account keeps its stacks under a rule that names none.
    const staysLimited = user && isLimited(user.Spec) && rule.Role !== "administrator";
    const stacks = rule.Stacks ?? (staysLimited ? user.Spec.Stacks : undefined);
    const spec: UserSpec = {
      Name: user?.Spec.Name ?? newName(signOn, claims),
      Role: rule.Role,
      SignOn: subject,
      ...(stacks ? { Stacks: stacks } : {}),
    };
    let id = user?.ID;
    if (user === undefined) {
      ({ id } = await this.#backend.call("user.create", { spec, byRule: true }, signal, ACTOR));
    } else if (!hasRights(user.Spec, spec)) {
      const change = { Role: rule.Role, Stacks: stacks ?? [], SignOn: subject };
      await this.#backend.call("user.update", { id: user.ID, change }, signal, ACTOR);
    }
    const { value: now } = await this.#backend.read((view) => view.get("user", id!));
    if (now) return now;
    throw new FleetError("unavailable", `the account ${name} was removed: try again`);
  }
}

/** Finds the person's account, by the OIDC subject or by a verified email address. */
function userOf(view: View, { Issuer: issuer }: SignOn, claims: Claims): User | undefined {
  const subject = text(claims["sub"]);
  const email = confirmedAddress(claims);
  const users = [...view.all("user")];
  return users.find(({ Spec: { SignOn }, Issuer }) =>
    SignOn !== undefined && SignOn === subject && (Issuer ?? issuer) === issuer
  ) ??
    // Also compare the email address with the account's name: an account that a sign-on rule
    // created is named after the person's verified email address, if the person has one.
    users.find(({ Spec: { SignOn, Name }, ByRule }) =>
      email !== "" && (SignOn?.toLowerCase() === email || (ByRule && Name === email))
    );
}

/**
 * Explains a refused login. The way out uses the subject, which people cannot choose. It names no
 * account, because an unconfirmed address may belong to another person.
 */
function noAccount(name: string, { Name, Claim = "", Rules = [] }: SignOn, claims: Claims): string {
  const reasons: string[] = [];
  const email = text(claims["email"]);
  if (email !== "" && confirmedAddress(claims) === "") {
    reasons.push(`${Name} does not confirm the address ${email} (email_verified)`);
  }
  if (Rules.length > 0) {
    reasons.push(
      Object.hasOwn(claims, Claim)
        ? `no rule matches the claim ${Claim}`
        : `the login has no claim ${Claim} (some providers need --scope ${Claim})`,
    );
  }
  const why = reasons.length > 0 ? `, because ${reasons.join(" and ")}` : "";
  const flag = `--sign-on=${shellWord(text(claims["sub"]))}`;
  return `${name} has no account here${why}: an administrator adds it with fleet user add ${flag} NAME, or links an existing account with fleet user set ${flag} NAME`;
}

function confirmedAddress(claims: Claims): string {
  // Some providers send this boolean as a string.
  const isConfirmed = String(claims["email_verified"]) === "true";
  return isConfirmed ? text(claims["email"]).toLowerCase() : "";
}

/**
 * Returns the name for a new account: the person's verified email address, or else `username@host`,
 * where `host` is the provider's host name. The host is appended because many providers let people
 * choose their username. A bare username could match the name in someone else's client certificate,
 * and that certificate would then get the account's rights.
 */
function newName({ Issuer }: SignOn, claims: Claims): string {
  const address = confirmedAddress(claims);
  if (isUserName(address)) return address;
  const host = new URL(Issuer).hostname.replace(/[[\]:]/g, "");
  const name = (text(claims["preferred_username"]) || text(claims["sub"]))
    .replace(/[^\p{L}\p{N}._@+-]+/gu, "-").replace(/^[^\p{L}\p{N}]+/u, "");
  return `${name.slice(0, Math.max(1, MAX_NAME - host.length - 1))}@${host}`;
}

function ruleFor({ Claim = "", Rules = [] }: SignOn, claims: Claims): SignOnRule | undefined {
  const claim = Object.hasOwn(claims, Claim) ? claims[Claim] : undefined;
  const values = (Array.isArray(claim) ? claim : [claim]).map(text);
  return Rules.find(({ Value }) => values.includes(Value));
}

const text = (claim: unknown): string => typeof claim === "string" ? claim : "";

const hasRights = (one: UserSpec, other: UserSpec): boolean =>
  one.Role === other.Role && (one.Stacks ?? []).join() === (other.Stacks ?? []).join();
