/**
 * Sends random requests of all roles. The oracle shares no code with the check: every forbidden
 * value contains a word `tabooN`, and only an administrator may bring such a word into a service.
 * `FLEET_FUZZ_SEED` changes the requests.
 */
import assert from "node:assert/strict";
import fc from "fast-check";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { specOf, withContainer, world } from "./accounts_world.ts";

const RUNS = 30;
const STEPS = 40;
type Edit = (spec: ServiceSpec) => ServiceSpec;

const set = (container: object): Edit => (spec) => withContainer(spec, container);
const task = (fields: object): Edit => (spec) => ({
  ...spec,
  TaskTemplate: { ...spec.TaskTemplate, ...fields },
});
const mount = (Type: string, Source: string, more = {}) =>
  set({ Mounts: [{ Type, Source, Target: "/x", ...more }] });
const File = { Name: "s", UID: "0", GID: "0", Mode: 256 };

/** The words from `taboo0` to `taboo2` stand for root on the host. */
const editsWith = (SecretID: string): Edit[] => [
  mount("bind", "/taboo0"),
  mount("volume", "shop_a", {
    VolumeOptions: { DriverConfig: { Options: { device: "/taboo1" } } },
  }),
  set({ Privileges: { SELinuxContext: { Type: "taboo2" } } }),
  mount("volume", "bank_taboo3"),
  set({ Image: "127.0.0.1:2378/bank/taboo4" }),
  set({ Secrets: [{ SecretID, SecretName: "taboo5", File }] }),
  task({ Networks: [{ Target: "bank_net", Aliases: ["taboo6"] }] }),
  task({ LogDriver: { Name: "gelf", Options: { "gelf-address": "udp://taboo7:1" } } }),
  mount("volume", "shop_a"),
  set({ Mounts: [] }),
  set({ Args: ["script"] }),
  (spec) => specOf(spec.Name!, "shop"),
  (spec) => ({ ...spec, UpdateConfig: { FailureAction: "rollback" } }),
  (spec) => ({ ...spec, Mode: { Replicated: { Replicas: 3 } } }),
];
const ENTRIES = [
  "image: x",
  "image: x, deploy: {update_config: {failure_action: rollback}}",
  "image: x, volumes: ['/taboo0:/x']",
  "image: '127.0.0.1:2378/bank/taboo4'",
  "image: x, logging: {driver: taboo8}",
];

const Step = fc.record({
  role: fc.constantFrom("administrator", "deployer", "deployer", "maintainer"),
  verb: fc.constantFrom("back", "update", "update", "update", "back", "deploy", "rm", "pause"),
  name: fc.constantFrom("shop_web", "shop_web", "shop_web", "shop_db", "bank_db"),
  pick: fc.noBias(fc.nat(999)),
});

const words = (spec: unknown): string[] => JSON.stringify(spec ?? {}).match(/taboo\d/g) ?? [];
/** Includes the spec that a failed update restores. */
const reachable = (service: Service | undefined): string[] => [
  ...words(service?.Spec),
  ...words(service?.Spec.UpdateConfig?.FailureAction === "rollback" && service.PreviousSpec),
];

function judge(old: Service | undefined, now: Service, isRollback: boolean): void {
  if (old?.Version.Index === now.Version.Index) return;
  if (!old) assert.match(now.Spec.Name!, /^shop_/);
  for (const word of words(now.Spec)) assert.ok(words(old?.Spec).includes(word), word);
  for (const word of reachable(now)) assert.ok(reachable(old).includes(word), word);
  if (isRollback || !words(old?.Spec).some((word) => word <= "taboo2")) return;
  const program = ({ Spec }: Service) => {
    const { Image, Args = [], Mounts = [] } = Spec.TaskTemplate!.ContainerSpec!;
    return [Image, Args, Mounts.map(({ Source }) => Source), words(Spec).sort()];
  };
  assert.deepEqual(program(now), program(old!));
}

Deno.test("no sequence of requests gains host access or another stack's object", async () => {
  let accepted = 0;
  const steps = fc.array(Step, { maxLength: STEPS, size: "max" });
  const property = fc.asyncProperty(steps, async (steps) => {
    const { root, as, store, update } = await world();
    const Labels = { [STACK_LABEL]: "bank" };
    const { ID } = await root("POST", "/secrets/create", { Name: "k", Labels, Data: btoa("x") });
    await root("POST", "/networks/create", { Name: "bank_net", Labels, Driver: "overlay" });
    await root("POST", "/services/create", specOf("shop_web", "shop"));
    const edits = editsWith(ID);
    for (const { role, verb, name, pick } of steps) {
      const [edit, service] = [edits[pick % edits.length]!, store.byName("service", name)];
      if (service && verb === "pause") {
        // An administrator takes something away, and that update does not finish.
        await update("administrator", name, edit);
        await update("administrator", name, () => specOf(name, "shop"));
        const object = {
          ...store.get("service", service.ID),
          UpdateStatus: { State: pick % 2 ? "paused" : "updating" },
        };
        store.apply(store.index + 1, [{ table: "service", op: "update", object }] as never);
        continue;
      }
      const before = new Map([...store.all("service")].map((one) => [one.ID, one]));
      const send = () => {
        const File = `services: {web: {${ENTRIES[pick % ENTRIES.length]}}}`;
        if (verb === "deploy") return as(role)("POST", "/fleet/stacks/shop/deploy", { File });
        if (!service) return as(role)("POST", "/services/create", edit(specOf(name, "shop")));
        if (verb === "rm") return as(role)("DELETE", `/services/${name}`);
        return update(role, name, edit, verb === "back" ? "&rollback=previous" : "");
      };
      const { status } = await send();
      if (role === "administrator") continue;
      if (status < 300) accepted++;
      for (const now of store.all("service")) judge(before.get(now.ID), now, verb === "back");
    }
  });
  await fc.assert(property, { numRuns: RUNS, seed: Number(Deno.env.get("FLEET_FUZZ_SEED") ?? 1) });
  assert.ok(accepted > RUNS, `only ${accepted} requests were accepted`);
});
