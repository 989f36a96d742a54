import { bool, obj, opt, str, uint } from "../../../model/json.ts";
import { clusterOf } from "../../../model/view.ts";
import { type Route, route } from "../route.ts";

export const wireguardRoutes: readonly Route[] = [
  route("GET /fleet/wireguard", "Show the settings of WireGuard between nodes", {
    right: "see",
    async serve(c, { backend }) {
      const { value } = await backend.read((view) => clusterOf(view)?.Tunnel, c.req.raw.signal);
      return c.json({ Settings: value ?? null });
    },
  }),
  route("POST /fleet/wireguard", "Connect the nodes by WireGuard", {
    body: [
      obj({ Subnet: opt(str), Port: opt(uint), Carries: opt(bool), Mtu: opt(uint) }),
      "settings",
    ],
    async serve(c, { backend, body }) {
      await backend.call("cluster.wireguard-on", body, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("DELETE /fleet/wireguard", "Stop using WireGuard between nodes", {
    async serve(c, { backend }) {
      await backend.call("cluster.wireguard-off", {}, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
