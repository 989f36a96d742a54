/** A registry that refuses each image in the way that its name says. Run it with its address. */
interface Refusal {
  /** The request that fails. As at Docker Hub, `GET` lets the lookup of a tag pass. */
  readonly at: "token" | "manifest" | "GET";
  readonly status: number;
  readonly code: string;
  readonly message: string;
  /** What fleet must say. */
  readonly advice: RegExp;
}

const LOGIN = /needs a login.*fleet registry login/;
const refusal = (
  at: Refusal["at"],
  status: number,
  code: string,
  message: string,
  advice: RegExp,
): Refusal => ({ at, status, code, message, advice });

export const REFUSALS: Readonly<Record<string, Refusal>> = {
  denied: refusal("token", 403, "DENIED", "denied", LOGIN),
  password: refusal("token", 401, "UNAUTHORIZED", "incorrect username or password", LOGIN),
  private: refusal("manifest", 401, "UNAUTHORIZED", "authentication required", LOGIN),
  expired: refusal("manifest", 403, "DENIED", "Your token has expired.", LOGIN),
  tag: refusal("manifest", 404, "MANIFEST_UNKNOWN", "manifest unknown", /does not exist/),
  name: refusal("manifest", 404, "NAME_UNKNOWN", "no such repository", /does not exist/),
  limit: refusal("GET", 429, "TOOMANYREQUESTS", "You have reached your pull rate limit.", /429/),
  policy: refusal("GET", 412, "VIOLATION", "the image is not signed", /not signed/),
  broken: refusal("manifest", 503, "UNAVAILABLE", "maintenance", /503|maintenance/),
};

function answer({ url, method, headers }: Request): Response {
  const { origin, pathname } = new URL(url);
  const own = REFUSALS[/team\/(\w+)/.exec(decodeURIComponent(url))?.[1] ?? ""];
  const refuse = ({ status, code, message }: Refusal): Response =>
    Response.json({ errors: [{ code, message }] }, {
      status,
      headers: status === 401
        ? { "www-authenticate": `Bearer realm="${origin}/token",service="r"` }
        : {},
    });
  if (pathname === "/token") {
    return own?.at === "token" ? refuse(own) : Response.json({ token: "t" });
  }
  if (!own || !headers.has("authorization")) return refuse(REFUSALS["private"]!);
  if (own.at !== "GET" || method === "GET") return refuse(own);
  return new Response("x".repeat(400), {
    headers: {
      "content-type": "application/vnd.oci.image.index.v1+json",
      "docker-content-digest": `sha256:${"a".repeat(64)}`,
    },
  });
}

if (import.meta.main) Deno.serve({ hostname: Deno.args[0]!, port: 5000 }, answer);
