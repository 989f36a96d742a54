import assert from "node:assert/strict";
import type { ShownPlan } from "@/src/features/stacks/request/request.model.ts";
import type { OldContainer } from "./compose_project.ts";
import { checkTakeover, takeoverOf } from "./takeover_plan.ts";
import { NO_TAKEOVER } from "./takeover_record.ts";

const container = (number: number, Name: string): OldContainer => ({
  id: `c${number}`,
  name: `shop-db-${number}`,
  service: "shop_db",
  folder: "/srv/shop",
  image: { name: "db:1", id: "i" },
  runs: true,
  isOneOff: false,
  restart: { Name: "no" },
  mounts: [{ Type: "volume", Name, Source: "", Destination: "/v", RW: true }],
  networks: {},
});

const planWith = (source: string) =>
  ({ Mounts: { shop_db: { "/v": source } } }) as unknown as ShownPlan;

Deno.test("a takeover keeps the anonymous volumes of each container", () => {
  const [first, third] = ["a".repeat(64), "b".repeat(64)];
  // `fleet eject` has given the second container its volume.
  const found = [container(10, third), container(1, first), container(2, `${first}.replica-2`)];
  const takeover = takeoverOf(found, [], NO_TAKEOVER);
  assert.deepEqual(takeover.volumes, { shop_db: { "/v": first, "3:/v": third } });
  checkTakeover(takeover, planWith(first), false);
  assert.throws(() => checkTakeover(takeover, planWith("shop_rows"), false), /would get shop_rows/);
});
