/** Recognises the labels that define a guard, such as a login. */

export type Labels = Readonly<Record<string, string>>;

/** The kinds of Traefik's middlewares that let everybody pass. Any other kind may be a guard. */
const HARMLESS =
  /^(addprefix|buffering|circuitbreaker|compress|contenttype|errors|grpcweb|headers|inflightreq|ratelimit|redirect\w+|replacepath\w*|retry|stripprefix\w*)$/i;
/**
 * Captures a middleware's name and kind: `auth` and `basicauth` in
 * `traefik.http.middlewares.auth.basicauth.users`.
 */
const MIDDLEWARE = /^traefik\.(?:http|tcp)\.middlewares\.([^.]+)\.([^.]+)/i;
/** Guards of Caddy and of Traefik 1. */
const OTHER_GUARD =
  /^caddy.*\.(\d+_)?(basic_?auth|forward_auth|client_auth)(_\d+)?(\.|$)|^traefik\.frontend\.(auth|whitelist)/i;

export function isGuardLabel(name: string): boolean {
  const kind = MIDDLEWARE.exec(name)?.[2];
  return kind ? !HARMLESS.test(kind) : OTHER_GUARD.test(name);
}

/** The names, in lower case, of the middlewares that these labels define and that refuse nobody. */
export function harmlessMiddlewares(labels: Labels): Set<string> {
  const harmless = Object.keys(labels).filter((label) => !isGuardLabel(label));
  return new Set(harmless.flatMap((label) => MIDDLEWARE.exec(label)?.[1]?.toLowerCase() ?? []));
}

/** The names of labels by their lower case, because Traefik ignores the case. */
export const spellings = (labels: Labels): Map<string, string> =>
  new Map(Object.keys(labels).map((name) => [name.toLowerCase(), name]));
