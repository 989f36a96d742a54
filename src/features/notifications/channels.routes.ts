import type { Backend } from "@/src/api/backend.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { findChannel } from "./core/methods.ts";
import { ChannelSpec, listedChannel } from "./channel.model.ts";

const idOf = async (backend: Backend, name: string, signal: AbortSignal): Promise<string> =>
  (await backend.read((view) => findChannel(view, name).ID, signal)).value;

export const channelRoutes: readonly Route[] = [
  route("GET /fleet/channels", "List the channels of notifications", {
    dashboard: "operator",
    serve: (c, { backend }) =>
      read(
        c,
        backend,
        (view) =>
          [...view.all("channel")].map(listedChannel).sort((a, b) => a.Name < b.Name ? -1 : 1),
      ),
  }),
  route("POST /fleet/channels", "Add a channel, and send it a test message", {
    dashboard: "operator",
    body: [ChannelSpec, "channel"],
    async serve(c, { backend, body: spec }) {
      const { signal } = c.req.raw;
      const { id, secret } = await backend.call("channel.create", { spec }, signal);
      return c.json({ ID: id, ...(secret ? { Secret: secret } : {}) }, 201);
    },
  }),
  route("POST /fleet/channels/:name/test", "Send a test message; the list shows the result", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const id = await idOf(backend, c.req.param("name"), c.req.raw.signal);
      await backend.call("channel.test", { id }, c.req.raw.signal);
      return c.json({ ID: id }, 202);
    },
  }),
  route("DELETE /fleet/channels/:name", "Remove a channel", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const id = await idOf(backend, c.req.param("name"), c.req.raw.signal);
      await backend.call("channel.remove", { id }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
