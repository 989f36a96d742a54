/**
 * Serves the Git repositories in FOLDER over HTTP. Clients must authenticate with TOKEN. When a
 * client reports a commit status, the server appends the status to the file FOLDER/statuses.
 *
 *     deno run -A git_http.ts FOLDER ADDRESS PORT TOKEN
 */
const [folder = "", hostname = "", port = "", token = ""] = Deno.args;

async function answer(request: Request): Promise<Response> {
  const { pathname, searchParams } = new URL(request.url);
  const authorization = request.headers.get("authorization") ?? "";
  if (pathname.startsWith("/api/v1/")) {
    if (authorization !== `token ${token}`) return new Response("", { status: 403 });
    const line = `${pathname.split("/").at(-1)} ${await request.text()}\n`;
    await Deno.writeTextFile(`${folder}/statuses`, line, { append: true });
    return new Response("{}", { status: 201 });
  }
  const given = authorization.startsWith("Basic ") ? atob(authorization.slice(6)) : "";
  if (!given.endsWith(`:${token}`)) {
    return new Response("", { status: 401, headers: { "www-authenticate": "Basic" } });
  }
  if (pathname.startsWith("/lfs/")) return new Response(await Deno.readFile(folder + pathname));
  if (pathname.endsWith("/info/lfs/objects/batch")) {
    const asked = await request.json() as { objects: { oid: string }[] };
    const objects = asked.objects.map((object) => {
      const href = new URL(`/lfs/${object.oid}`, request.url).href;
      return { ...object, actions: { download: { href, header: { authorization } } } };
    });
    return Response.json({ objects });
  }
  const child = new Deno.Command("git", {
    args: ["-c", "safe.directory=*", "http-backend"],
    env: {
      GIT_PROJECT_ROOT: folder,
      GIT_HTTP_EXPORT_ALL: "1",
      GIT_PROTOCOL: request.headers.get("git-protocol") ?? "",
      REMOTE_USER: "t",
      PATH_INFO: pathname,
      QUERY_STRING: searchParams.toString(),
      REQUEST_METHOD: request.method,
      CONTENT_TYPE: request.headers.get("content-type") ?? "",
      HTTP_CONTENT_ENCODING: request.headers.get("content-encoding") ?? "",
    },
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const writer = child.stdin.getWriter();
  await writer.write(await request.bytes());
  await writer.close();
  const { stdout } = await child.output();
  const end = new TextDecoder("latin1").decode(stdout).indexOf("\r\n\r\n");
  const head = new TextDecoder().decode(stdout.slice(0, end)).split("\r\n");
  const headers = new Headers(head.map((line) => line.split(": ", 2) as [string, string]));
  const status = Number(headers.get("status")?.split(" ")[0] ?? 200);
  headers.delete("status");
  return new Response(stdout.slice(end + 4), { status, headers });
}

Deno.serve({ hostname, port: Number(port), onListen: () => console.log("up") }, answer);
