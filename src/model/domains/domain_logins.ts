/**
 * Checks the logins that protect a domain with HTTP basic authentication. Each is `name:hash`, as
 * `htpasswd` prints it.
 */
import { bad } from "../../base/errors.ts";

/** Matches `name:hash`, with a crypt(3) hash that the proxy can check and that is not too slow. */
const LOGIN = new RegExp(
  String.raw`^[^\s:\p{Cc}\p{Cs}]{1,100}:\$(?:` +
    String.raw`2[aby]\$(?<cost>0[4-9]|1[0-2])\$[A-Za-z0-9./]{53}|` +
    String.raw`(?:1\$|[56]\$(?:rounds=(?<rounds>[1-9]\d{3,4})\$)?)[\w./$]{8,200})$`,
  "u",
);
/** The rounds of SHA-crypt that take about as long as bcrypt with htpasswd's usual cost, 5. */
const USUAL_ROUNDS = 5_000;
/**
 * HAProxy computes every hash whenever it reads its configuration, and all domains wait for that.
 * This limits one service's share, in hashes of the usual cost.
 */
const MAX_WORK = 4_096;

export const isLogin = (login: string): boolean => LOGIN.test(login);

/**
 * Checks the logins of a service, given as one list for each domain. It also limits the time that
 * the proxy needs for their hashes. Equal lists count once, as in the proxy.
 * @throws FleetError invalid
 */
export function checkLogins(lists: readonly (readonly string[])[]): void {
  const distinct = new Map([...new Set(lists)].map((list) => [JSON.stringify(list), list]));
  let work = 0;
  for (const login of [...distinct.values()].flat()) {
    checkLogin(login);
    work += hashWork(login);
    if (work > MAX_WORK) {
      bad(
        `a service has at most ${MAX_WORK} logins of cost 5, and half as many with each step above: use fewer logins or a lower cost`,
      );
    }
  }
}

/** The time that a valid login's hash takes, in hashes of the usual cost. */
function hashWork(login: string): number {
  const { cost = 5, rounds = USUAL_ROUNDS } = LOGIN.exec(login)!.groups!;
  return Math.max(1, 2 ** (Number(cost) - 5), Number(rounds) / USUAL_ROUNDS);
}

/** @throws FleetError invalid; the message repeats neither a hash nor a password */
export function checkLogin(login: string): void {
  if (isLogin(login)) return;
  const name = /^([\p{L}\d_.@+-]{1,100}):/u.exec(login)?.[1];
  const form = "write it as NAME:HASH, as htpasswd -nB NAME prints it";
  if (name === undefined) bad(`a login is malformed: ${form}`);
  const again = `create it again with htpasswd -nB ${name}`;
  const hash = login.slice(name.length + 1);
  const cost = /^\$2[aby]\$(\d\d)\$/.exec(hash)?.[1];
  if (Number(cost) < 4 || Number(cost) > 12) {
    bad(`the password of ${name} has the cost ${cost}, and the proxy takes 4 to 12: ${again}`);
  }
  bad(
    hash.startsWith("$apr1$")
      ? `the password of ${name} has Apache's own form ($apr1$): ${again}`
      : `login "${name}": ${form}`,
  );
}
