import { fingerprintOf } from "../adapters/crypto/domain_certificate.ts";
import { type HttpServer, serveHttp } from "../adapters/host/http_server.ts";
import type { UiLinks } from "../api/routes/parts.ts";
import { formatHostPort } from "../base/addresses.ts";
import { FleetError, messageOf } from "../base/errors.ts";
import { dashboardOf, dashboardUrl, type ServedDashboard } from "../model/cluster/dashboard.ts";
import { DASHBOARD_CALLS } from "../model/calls/kernel_calls.ts";
import { closedDashboardHost } from "../model/ports/public_ports.ts";
import type { View } from "../model/view.ts";
import { type NodeCalls, serveCalls } from "../roles/exchange/node_calls.ts";
import type { openUi } from "./ui.ts";
import type { Backend } from "../api/backend.ts";
import type { Runtime } from "../roles/runtime.ts";

/** While the dashboard is enabled: how often to retry a taken port and to notice a lost role. */
const LOOK_EVERY_MS = 5_000;
/** How long to wait for the connections of a listener that has closed. */
const CLOSE_MS = 500;

interface Parts extends Runtime {
  readonly backend: Pick<Backend, "watch" | "localState">;
  /** Loads the dashboard's code. */
  readonly open: () => Promise<Ui>;
  /** This manager's own copy of the cluster, which needs no quorum; undefined on other nodes. */
  readonly view: () => View | undefined;
  /** The address of the dashboard of `--ui-addr`. */
  readonly ownUrl: string | undefined;
}

type Ui = Awaited<ReturnType<typeof openUi>>;

/**
 * Serves the dashboard of `fleet ui enable` while this node is a manager. A new certificate or port
 * replaces only the listener, so sessions continue.
 */
export class ClusterUi {
  readonly #parts: Parts;
  #ui: Ui | undefined;
  #listener: { server: HttpServer; port: number; chain: string } | undefined;
  #problem: string | undefined;
  #work = Promise.resolve();
  #isQueued = false;
  #isClosed = false;
  #cancelLook = () => {};

  constructor(parts: Parts) {
    this.#parts = parts;
    let seen: unknown;
    parts.backend.watch(() => {
      if (seen === this.#settings()) return;
      seen = this.#settings();
      void this.sync();
    });
  }

  get links(): UiLinks | undefined {
    if (!this.#ui || !this.#listener) return undefined;
    const { sessions } = this.#ui;
    const { nodeId, nodeAddr } = this.#parts.backend.localState();
    const view = this.#parts.view();
    const node = view?.get("node", nodeId);
    const closedAt = view && node && closedDashboardHost(view, node);
    const url = dashboardUrl(closedAt ? "127.0.0.1" : nodeAddr, this.#listener.port);
    return {
      url,
      closedAt,
      domain: this.#settings()?.Domain,
      create: (...login) => `${url}/#link=${sessions.createLink(...login)}`,
    };
  }

  readonly calls: NodeCalls = serveCalls(DASHBOARD_CALLS, {
    "dashboard-state": async (): Promise<ServedDashboard> => {
      await this.sync();
      return {
        ...(this.#listener ? { Fingerprint: fingerprintOf(this.#listener.chain) } : {}),
        ...(this.#problem ? { Problem: this.#problem } : {}),
        ...(this.#parts.ownUrl ? { OwnURL: this.#parts.ownUrl } : {}),
      };
    },
    "dashboard-link": ({ secret }) => {
      if (!this.#ui) throw new FleetError("unavailable", "this node serves no dashboard");
      return this.#ui.sessions.takeLink(secret);
    },
  });

  /** Makes the listener match the settings. One run is active, and at most one waits. Never throws. */
  sync(): Promise<void> {
    if (this.#isQueued) return this.#work;
    this.#isQueued = true;
    return this.#work = this.#work.then(async () => {
      this.#isQueued = false;
      this.#cancelLook();
      this.#report(await this.#apply().then(() => undefined, messageOf));
      if (!this.#ui && !this.#settings()) return;
      this.#cancelLook = this.#parts.clock.after(LOOK_EVERY_MS, () => void this.sync());
    });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.sync();
  }

  #settings() {
    const view = this.#isClosed ? undefined : this.#parts.view();
    return view && dashboardOf(view);
  }

  async #apply(): Promise<void> {
    const { backend, logger, ownUrl } = this.#parts;
    const { nodeId, nodeAddr } = backend.localState();
    const { Port: port, Certificates } = this.#settings() ?? {};
    const { Chain: chain, Key: keyPem } = Certificates?.[nodeId] ?? {};
    if (!port || !chain || !keyPem) {
      this.#ui?.sessions.endAll();
      this.#ui?.close();
      this.#ui = undefined;
      return await this.#stopListening();
    }
    if (this.#listener?.port === port && this.#listener.chain === chain) return;
    await this.#stopListening();
    if (ownUrl?.endsWith(`:${port}`)) {
      throw new FleetError(
        "conflict",
        `its agent's --ui-addr has port ${port}: remove FLEET_UI_ADDR from /etc/default/fleet and restart the agent`,
      );
    }
    this.#ui ??= await this.#parts.open();
    const server = serveHttp({
      flag: "address",
      address: formatHostPort({ host: nodeAddr.includes(":") ? "::" : "0.0.0.0", port }),
      tls: { certPem: chain, keyPem },
      fetch: (request, peer) => this.#answer(request, peer),
      onError: (error) => logger.log("warn", `the dashboard: ${messageOf(error)}`),
    });
    this.#listener = { server, port, chain };
    logger.log("info", `the dashboard is on ${dashboardUrl(nodeAddr, port)}: fleet ui logs you in`);
  }

  async #answer(request: Request, peer: string): Promise<Response> {
    const settings = this.#settings();
    if (!this.#ui || !settings) {
      return Response.json({ message: "this node no longer serves the dashboard" }, {
        status: 503,
      });
    }
    // Wrong passwords are limited by address, so browsers behind the proxy must not share its own.
    const address = peer.replace(/^::ffff:/, "");
    const isProxy = settings.Domain !== undefined && address === "127.0.0.1";
    return await this.#ui.fetch(request, isProxy && request.headers.get("x-real-ip") || address);
  }

  async #stopListening(): Promise<void> {
    const { server } = this.#listener ?? {};
    if (!server) return;
    this.#listener = undefined;
    const late = Promise.withResolvers<void>();
    const cancel = this.#parts.clock.after(CLOSE_MS, late.resolve);
    await Promise.race([server.close(), late.promise]).finally(cancel);
  }

  #report(problem: string | undefined): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    const { logger } = this.#parts;
    logger.faults?.end("dashboard-unserved");
    if (problem === undefined) return;
    logger.faults?.note("dashboard-unserved", problem);
    logger.log("warn", `the dashboard is not served: ${problem}`);
  }
}
