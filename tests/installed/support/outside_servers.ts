/**
 * The servers that the machines see outside of their cluster: a release server with HTTPS, and an
 * HTTP proxy. Only the proxy knows the name `releases.test`.
 *
 *     deno run -A outside_servers.ts FOLDER ADDRESS
 */
import { connect, createServer } from "node:net";

const [folder = "", hostname = ""] = Deno.args;

const cert = await Deno.readTextFile(`${folder}/server.crt`);
const key = await Deno.readTextFile(`${folder}/server.key`);
Deno.serve({ hostname, port: 443, cert, key, onListen: () => {} }, async ({ url }) => {
  const file = await Deno.open(`${folder}/releases${new URL(url).pathname}`).catch(() => undefined);
  return file ? new Response(file.readable) : new Response("", { status: 404 });
});

createServer((client) => {
  client.on("error", () => {}).once("data", (head) => {
    if (!String(head).startsWith("CONNECT releases.test:443 ")) {
      return void client.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    }
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    client.pipe(connect(443, hostname).on("error", () => client.destroy())).pipe(client);
  });
}).listen(3128, hostname);
