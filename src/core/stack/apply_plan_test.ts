import assert from "node:assert/strict";
import { applyPlan } from "./apply_plan.ts";
import type { Deployment, PlannedFile, StackRequest } from "./apply_plan.ts";
import { desiredStack } from "./desired.ts";
import { planStack } from "./plan.ts";
import type { FileStep } from "./plan.ts";
import { load, web } from "./test_support.ts";

const FILE = web(`    configs: [page]\nconfigs:\n  page: {content: hi, labels: {a: b}}\n`);
const Labels = { a: "b", "com.docker.stack.namespace": "shop" };

/** A stack with the services `web` and `old`. The file has only `web`, with one config. */
async function deployment(step: FileStep, prune = false): Promise<Deployment> {
  const desired = desiredStack("shop", (await load(FILE)).file);
  const Version = { Index: 7 };
  const current = step === "create" ? {} : { current: { ID: "first", Version } };
  const files = desired.files.map((file): PlannedFile => ({
    ...file,
    ...current,
    step,
    data: "aGk=",
  }));
  const plan = planStack(desired, {
    services: ["web", "old"].map((ID) => ({ ID, Version, Spec: { Name: `shop_${ID}` }, tasks: 1 })),
    networks: new Set(prune ? [] : ["shop_default"]),
    networkNames: new Map(),
    files: new Map([["config shop_page", step]]),
    fileIds: new Map(),
  }, "never");
  return { stack: "shop", plan, files, prune };
}

/**
 * Returns the requests that precede the service, and the id of the config that the service gets.
 */
async function applied(
  given: Deployment,
): Promise<{ requests: StackRequest[]; configId: string | undefined }> {
  const sent: StackRequest[] = [];
  const [result] = await applyPlan(given, {
    async send(request) {
      sent.push(request);
      return /\/(create|rotate)/.test(request.path) ? "new" : undefined;
    },
    idsOf: async (_specs, known) => known,
    putService: async (_service, spec) => ({
      requests: [...sent],
      configId: spec.TaskTemplate?.ContainerSpec?.Configs?.[0]?.ConfigID,
    }),
  });
  return result!;
}

Deno.test("a deployment prunes, creates networks and configs, and then changes services", async () => {
  const { requests, configId } = await applied(await deployment("create", true));
  assert.deepEqual(requests.map(({ method, path }) => `${method} ${path}`), [
    "DELETE /services/old",
    "POST /networks/create",
    "POST /configs/create",
  ]);
  assert.deepEqual(requests[2]!.body, { Name: "shop_page", Labels, Data: "aGk=" });
  assert.equal(configId, "new");
});

Deno.test("new data gives a config a new id, and the rotation skips the stack's services", async () => {
  const { requests, configId } = await applied(await deployment("rotate"));
  assert.deepEqual(requests.map(({ path, body }) => [path, body]), [
    ["/fleet/configs/first/rotate?version=7", { Data: "aGk=", Labels, Except: ["web"] }],
  ]);
  assert.equal(configId, "new");
});

Deno.test("a config with the same data keeps its id", async () => {
  const path = "/configs/first/update?version=7";
  assert.deepEqual(await applied(await deployment("labels")), {
    requests: [{ method: "POST", path, body: { Name: "shop_page", Labels } }],
    configId: "first",
  });
  assert.deepEqual(await applied(await deployment("none")), { requests: [], configId: "first" });
});
