/** A cluster with the account `ann`, and the dashboards of two managers. */
import assert from "node:assert/strict";
import { realRandom } from "@/src/adapters/host/real_clock.ts";
import { createUi } from "@/src/api/ui/app.ts";
import { UiSessions } from "@/src/api/ui/sessions.ts";
import { performAsUser } from "@/src/roles/manager/control_calls.ts";
import { noSignOn } from "../../support/fake_access.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { api } from "../cluster_api.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { logins } from "@/src/features/accounts/handlers/log_in.ts";

const HOST = "fleet.test:2380";
export const SAME = { origin: `http://${HOST}`, host: HOST, "sec-fetch-site": "same-origin" };
export const PASSWORD = "four random words";

export async function world(clock = new ManualClock()) {
  const sockets: FakeSocket[] = [];
  // Simulates a terminal session, which runs until its connection is closed.
  const exchange = (_: unknown, signal: AbortSignal) =>
    new Promise<never>((_, reject) =>
      signal.addEventListener("abort", () => reject(signal.reason), { once: true })
    );
  const made = api({ leaderNow: () => clock.now(), backend: { exchange } });
  const { call } = made.backend;
  made.backend.call = (method, args, signal, actor = "") => {
    if (method !== "access.refuse") return call(method, args, signal, actor || undefined);
    return performAsUser(made.control, { method, args, asker: { actor, via: "" } });
  };
  /**
   * Creates the dashboard of one manager. With `lags`, the dashboard gets no change notifications,
   * as if its manager were lagging behind.
   */
  const manager = (lags = false) => {
    const watch = lags ? () => () => {} : made.backend.watch;
    const sessions = new UiSessions(clock, realRandom);
    const ui = createUi({
      features: FEATURES,
      backend: {
        ...made.backend,
        watch,
        build: { version: "1" },
      } as unknown as typeof made.backend,
      sessions,
      clock,
      random: realRandom,
      secure: false,
      asset: () => undefined,
      api: made.appOf,
      logins: logins(made.passwords, noSignOn),
      upgrade: () => {
        const socket = new FakeSocket();
        sockets.push(socket);
        return { socket: socket as unknown as WebSocket, response: new Response("") };
      },
    });
    const ask = async (path: string, init: RequestInit = {}) => {
      const response = await ui.fetch(new Request(`http://${HOST}${path}`, init), "192.0.2.1");
      return { status: response.status, text: await response.text(), headers: response.headers };
    };
    const open = async (proof: unknown) => {
      const init = { method: "POST", headers: SAME, body: JSON.stringify(proof) };
      const { status, text, headers } = await ask("/session", init);
      const cookie = headers.get("set-cookie")?.split(";")[0] ?? "";
      const csrf = status === 200 ? JSON.parse(text).csrf as string : "";
      return { status, text, headers: { cookie, "x-fleet-csrf": csrf } };
    };
    return { sessions, ask, open, close: () => ui.close() };
  };
  const root = async (method: string, path: string, body?: unknown) => {
    const response = await made.app(
      new Request(`http://fleet${path}`, {
        method,
        ...(body === undefined ? {} : {
          body: JSON.stringify(body),
          headers: { "content-type": "application/json" },
        }),
      }),
    );
    const text = await response.text();
    assert.ok(response.ok, text);
    return JSON.parse(text || "null");
  };
  await root("POST", "/fleet/users", { Name: "ann", Password: PASSWORD });
  return { ...made, clock, sockets, manager, root, one: manager(), two: manager() };
}

class FakeSocket {
  readyState: number = WebSocket.OPEN;
  readonly bufferedAmount = 0;
  readonly sent: unknown[] = [];
  onclose = () => {};
  set onopen(run: () => void) {
    run();
  }
  send(message: unknown): void {
    this.sent.push(message);
  }
  close(): void {
    this.readyState = WebSocket.CLOSED;
    this.onclose();
  }
}
