/** The routes that plan a volume's standby copies, and put one in use. */
import { int, obj, opt } from "@/src/model/json.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { dataNameOf } from "../../inventory/routes/data_name.ts";
import { ensureReported } from "../../inventory/routes/refresh_records.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { useCopy } from "../core/copy_choice.ts";

const UpdateBody = obj({ Copies: opt(int), EveryMs: opt(int), TakeOverMs: opt(int) });

export const copyRoutes: readonly Route[] = [
  route("POST /fleet/volumes/:name/update", "Plan a volume's copies", {
    dashboard: "operator",
    body: [UpdateBody, "volume"],
    async serve(c, { backend, body: { Copies, EveryMs, TakeOverMs } }) {
      const hasPlan = (volume: Volume) => volume.CopyPlan;
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal, hasPlan);
      await ensureReported(backend, name, c.req.raw.signal);
      const plan = {
        ...(Copies === undefined ? {} : { Count: Copies }),
        ...(EveryMs === undefined ? {} : { EveryMs }),
        ...(TakeOverMs === undefined ? {} : { TakeOverMs }),
      };
      await backend.call("volume.update", { name, plan }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/volumes/:name/use-copy", "Replace a volume's data with a copy", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      return c.json({ At: await useCopy(backend, name, c.req.raw.signal) });
    },
  }),
];
