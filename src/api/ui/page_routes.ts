/** Serves the dashboard's page and its static files. */
import type { Context, Hono } from "hono";
import type { OtherDashboards } from "./other_dashboards.ts";
import type { Variables } from "./session_routes.ts";
import type { UiAsset, UiOptions } from "./ui_options.ts";
import { securityHeaders } from "./security.ts";

/** Add these routes last, because they answer every path. */
export function pageRoutes(
  app: Hono<Variables>,
  options: UiOptions,
  others: OtherDashboards,
): void {
  // A dashboard page calls this route to check that this manager is up, before the page fails over
  // to it from another manager.
  app.get("/alive", (c) => c.body(null, 204, { "cross-origin-resource-policy": "cross-origin" }));
  app.get("/*", async (c) => {
    const path = c.req.path === "/" ? "index.html" : c.req.path.slice(1);
    const asset = options.asset(path);
    if (!asset) return c.notFound();
    if (path !== "index.html") return await fileResponse(c, path, asset);
    const nonce = c.get("nonce" as never) as string;
    const page = (await inflate(asset.gzip)).replaceAll("{{nonce}}", nonce);
    const origins = await others.origins(c.req.raw.signal);
    return c.html(page, 200, securityHeaders(nonce, origins));
  });
}

/** Answers with the smallest encoding that the browser accepts. */
async function fileResponse(
  c: Context<Variables>,
  path: string,
  asset: UiAsset,
): Promise<Response> {
  c.header("content-type", asset.type);
  // Browsers can keep a file for ever if its name contains a hash of the content. Other files can
  // change with the next version.
  const hasHash = /-[0-9A-Za-z]{6,}\.\w+$/.test(path);
  c.header("cache-control", hasHash ? "public, max-age=31536000, immutable" : "max-age=3600");
  c.header("vary", "accept-encoding");
  const accepted = (c.req.header("accept-encoding") ?? "").split(/[\s,;]+/);
  if (asset.brotli && accepted.includes("br")) {
    c.header("content-encoding", "br");
    return c.body(asset.brotli as Uint8Array<ArrayBuffer>);
  }
  if (!accepted.includes("gzip")) return c.body(await inflate(asset.gzip));
  c.header("content-encoding", "gzip");
  return c.body(asset.gzip as Uint8Array<ArrayBuffer>);
}

async function inflate(gzip: Uint8Array): Promise<string> {
  const stream = new Blob([gzip as Uint8Array<ArrayBuffer>]).stream()
    .pipeThrough(new DecompressionStream("gzip"));
  return await new Response(stream).text();
}
