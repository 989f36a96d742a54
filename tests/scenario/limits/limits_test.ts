/**
 * The worst input for each limit of docs/reference/limits.md that an account can reach, at an
 * eighth of its size. `limits/full_size.ts` runs the whole size.
 */
import assert from "node:assert/strict";
import { HIDDEN } from "@/src/model/access/hidden_values.ts";
import type { Service } from "@/src/model/services/service.ts";
import { specOf, world } from "../access/accounts_world.ts";
import { LIST_LIMITS } from "./lists.ts";
import { testLimits } from "./meter.ts";
import { SPEC_LIMITS } from "./specs.ts";
import { chain, STACK_LIMITS } from "./stacks.ts";
import { World } from "../stacks/world.ts";

testLimits({ ...SPEC_LIMITS, ...STACK_LIMITS, ...LIST_LIMITS }, 1 / 8);

Deno.test("a deployer's stack has fewer services than an administrator's", async () => {
  await using made = new World();
  const refused = made.deploy({ File: JSON.stringify(chain(251)) }, "dora");
  await assert.rejects(refused, /shop has more than 250 services: split it/);
});

Deno.test("the larger a service's spec is, the fewer tasks it can have", async () => {
  const { root, update } = await world();
  await root(
    "POST",
    "/services/create",
    specOf("shop_a", "shop", { Env: [`A=${"a".repeat(500_000)}`] }),
  );
  const scale = (Replicas: number) =>
    update("maintainer", "shop_a", (spec) => ({ ...spec, Mode: { Replicated: { Replicas } } }));
  assert.equal((await scale(250)).status, 200);
  assert.match((await scale(300)).text, /300 are too many; .* at most 268 /);
});

Deno.test("a body with too many values is refused before it is parsed", async () => {
  const body = `{"Labels":[${"0,".repeat(250_000)}`;
  const { text } = await (await world()).as("deployer")("POST", "/services/create", body);
  assert.match(text, /more than 250000 values/);
});

Deno.test("a long list arrives whole, and without the values that a viewer may not see", async () => {
  const { root, as } = await world();
  const Env = [`A=${"é".repeat(100_000)}`];
  for (let i = 0; i < 7; i++) await root("POST", "/services/create", specOf(`s${i}`, "", { Env }));
  const envOf = async (role: string) =>
    JSON.parse((await as(role)("GET", "/services")).text).map(({ Spec }: Service) =>
      Spec.TaskTemplate?.ContainerSpec?.Env
    );
  assert.deepEqual(await envOf("administrator"), Array(7).fill(Env));
  assert.deepEqual(await envOf("viewer"), Array(7).fill([`A=${HIDDEN}`]));
});
