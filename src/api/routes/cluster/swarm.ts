import type { Hono } from "hono";
import { ClusterSpec } from "../../../model/cluster/cluster.ts";
import { obj, opt, str } from "../../../model/json.ts";
import { type Backend, InitRequest, JoinRequest } from "../../backend.ts";
import { swarmJson } from "../../../core/projection/cluster.ts";
import { bodyOf, looseBoolean, specBodyOf, strictBoolean, versionOf } from "../query.ts";
import { read } from "../read.ts";
import { findCluster } from "../../../core/control/lookup.ts";

const UnlockBody = obj({ UnlockKey: opt(str) });

export function swarmRoutes(app: Hono, backend: Backend): void {
  app.get("/swarm", (c) => read(c, backend, (view) => swarmJson(findCluster(view))));
  app.post("/swarm/init", async (c) => {
    const { body } = await specBodyOf(c, InitRequest, "init request");
    return c.json(await backend.init(body));
  });
  app.post("/swarm/join", async (c) => {
    const Warnings = await backend.join(await bodyOf(c, JoinRequest, "join request"));
    return Warnings.length > 0 ? c.json({ Warnings }) : c.body(null, 200);
  });
  app.post("/swarm/leave", async (c) => {
    const Warnings = await backend.leave(looseBoolean(c, "force")) ?? [];
    return Warnings.length > 0 ? c.json({ Warnings }) : c.body(null, 200);
  });
  app.post("/swarm/update", async (c) => {
    const version = versionOf(c, "swarm");
    const flags = {
      rotateWorkerToken: strictBoolean(c, "rotateWorkerToken"),
      rotateManagerToken: strictBoolean(c, "rotateManagerToken"),
      rotateManagerUnlockKey: strictBoolean(c, "rotateManagerUnlockKey"),
    };
    const { body: spec } = await specBodyOf(c, ClusterSpec, "swarm spec");
    await backend.call("cluster.update", { version, spec, ...flags }, c.req.raw.signal);
    return c.body(null, 200);
  });
  app.get("/swarm/unlockkey", async (c) => c.json({ UnlockKey: await backend.unlockKey() }));
  app.post("/swarm/unlock", async (c) => {
    await backend.unlock((await bodyOf(c, UnlockBody, "unlock request")).UnlockKey ?? "");
    return c.body(null, 200);
  });
}
