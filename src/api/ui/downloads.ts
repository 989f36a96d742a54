/**
 * Lets a browser save an answer of the API straight to its disk. Such a request cannot carry the
 * page's secret in a header, so the page first gets a ticket that stands for the secret in one
 * request. That request still needs the session's cookie, and passes all checks of `/api`.
 * A page cannot read the answer to a link, so it asks by the ticket whether the download has begun.
 */
import type { Hono } from "hono";
import { type Clock, sleep } from "../../base/clock.ts";
import { FleetError } from "../../base/errors.ts";
import type { Variables } from "./session_routes.ts";

const TICKET_LIFE_MS = 30_000;
/** How long a page waits for the first byte of a download. */
const MAX_WAIT_MS = 10 * 60_000;
/** A session's further ticket ends its oldest one. */
const MAX_TICKETS_OF_SESSION = 8;

interface Ticket {
  readonly path: string;
  /** The secret of the session that has asked. */
  readonly csrf: string;
  readonly untilMs: number;
  isUsed: boolean;
  /** Gets the API's refusal, or undefined once the download has begun. */
  readonly refusal: PromiseWithResolvers<Response | undefined>;
}

export function downloadRoutes(app: Hono<Variables>, clock: Clock, newId: () => string): void {
  const tickets = new Map<string, Ticket>();

  app.post("/live/downloads", (c) => {
    const { pathname, search } = new URL(c.req.query("path") ?? "", "http://fleet");
    if (!pathname.startsWith("/api/")) throw new FleetError("invalid", "name a path below /api");
    const { csrf } = c.get("session");
    for (const [id, { untilMs }] of tickets) if (untilMs <= clock.now()) tickets.delete(id);
    const own = [...tickets].filter(([, ticket]) => ticket.csrf === csrf);
    if (own.length >= MAX_TICKETS_OF_SESSION) tickets.delete(own[0]![0]);
    const id = newId();
    tickets.set(id, {
      path: pathname + search,
      csrf,
      untilMs: clock.now() + TICKET_LIFE_MS,
      isUsed: false,
      refusal: Promise.withResolvers(),
    });
    return c.json({ url: `/download/${id}`, result: `/live/downloads/${id}` });
  });

  app.get("/live/downloads/:ticket", async (c) => {
    const ticket = tickets.get(c.req.param("ticket"));
    if (ticket?.csrf !== c.get("session").csrf) throw usedUp();
    const answered = new AbortController();
    const late = sleep(clock, MAX_WAIT_MS, AbortSignal.any([answered.signal, c.req.raw.signal]))
      .then(() => {
        throw new FleetError("unavailable", "the download has not begun: start it again");
      });
    const refusal = await Promise.race([ticket.refusal.promise, late]);
    answered.abort();
    return refusal?.clone() ?? c.body(null, 204);
  });

  app.get("/download/:ticket", async (c) => {
    const ticket = tickets.get(c.req.param("ticket"));
    if (!ticket || ticket.isUsed || ticket.untilMs <= clock.now()) throw usedUp();
    ticket.isUsed = true;
    const headers = { cookie: c.req.header("cookie") ?? "", "x-fleet-csrf": ticket.csrf };
    const { signal } = c.req.raw;
    const request = new Request(new URL(ticket.path, c.req.url), { headers, signal });
    const answer = await app.fetch(request);
    ticket.refusal.resolve(answer.ok ? undefined : answer.clone());
    return answer;
  });
}

const usedUp = (): FleetError =>
  new FleetError("not-found", "this link is used up: start the download again");
