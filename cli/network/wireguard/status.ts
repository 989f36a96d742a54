import { type ListShape, renderList } from "../../render/list.ts";
import { defineVerb } from "../../verb.ts";
import { tunnelEnds, tunnelSettings } from "./ends.ts";
import { show } from "../../show.ts";

const SHAPE: ListShape = {
  headers: {
    From: "FROM",
    To: "TO",
    Path: "PATH",
    Endpoint: "ENDPOINT",
    Handshake: "HANDSHAKE",
    Driver: "DRIVER",
    MTU: "MTU",
  },
};

export const verb = defineVerb({
  define: (command) =>
    command.value("--format <string>", "table, json, yaml or a Go template")
      .examples("fleet network wireguard status"),
  async run({ client, env, warn }, _args, flags) {
    const settings = await tunnelSettings(client);
    if (!settings?.Carries) {
      warn("WireGuard carries no traffic. Turn it on: fleet network wireguard on");
    }
    if (!settings) return;
    const ends = await tunnelEnds(client);
    const names = new Map(ends.map(({ id, name }) => [id, name]));
    const rows = ends.flatMap((from) =>
      ends.filter((to) => to !== from && !from.silence).map((to) => {
        const { Path = "none", Via = "", Endpoint = "", HandshakeAgoMs: agoMs } =
          from.Routes?.find(({ NodeID }) => NodeID === to.id) ?? {};
        return {
          From: from.name,
          To: to.name,
          Path: Path === "relayed" ? `relayed by ${names.get(Via) ?? Via}` : Path,
          Endpoint,
          Handshake: agoMs === undefined ? "never" : `${Math.round(agoMs / 1000)} s ago`,
          Driver: from.Driver ?? "",
          MTU: `${from.Mtu ?? ""}`,
        };
      })
    );
    show(env, renderList(SHAPE, rows, flags));
    for (const { name, silence, Problem = silence } of ends) {
      if (Problem) warn(`${name}: ${Problem}`);
    }
  },
});
