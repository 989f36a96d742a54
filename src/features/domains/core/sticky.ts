import { fnv32 } from "@/src/base/fnv.ts";
import type { WebSite } from "@/src/model/calls/session.ts";

/**
 * Keeps a browser with one task. The cookie has the task's id, so all nodes understand it. Its name
 * differs between the services and ports of one host, and the task does not see it. HAProxy's own
 * cookies follow a server's address, which all tasks behind one receiver share.
 */
export function stickyLines({ serviceId, Port, Plain }: WebSite): string[] {
  const name = `fleet-${fnv32(`${serviceId}:${Port}`).toString(36)}`;
  const isSent = `{ req.cook(${name}) -m found }`;
  const cookie = `${name}=%[srv_name]; path=/; HttpOnly${Plain ? "" : "; Secure"}`;
  const isNew = "!{ srv_name,strcmp(txn.fleet_task) eq 0 }";
  return [
    `  http-request set-var(txn.fleet_task) req.cook(${name}) if { req.cook(${name}) -m reg ^[0-9a-z]{25}$ }`,
    `  http-request replace-header Cookie '^(.*); *${name}=[^;]*(.*)$' '\\1\\2' if ${isSent}`,
    `  http-request replace-header Cookie '^${name}=[^;]*;? *(.*)$' '\\1' if ${isSent}`,
    "  http-request del-header Cookie if { req.fhdr(cookie) -m len 0 }",
    "  use-server %[var(txn.fleet_task)] if { var(txn.fleet_task) -m found }",
    `  http-response add-header Set-Cookie '${cookie}' if ${isNew}`,
    `  http-response add-header Cache-Control private if ${isNew}`,
  ];
}
