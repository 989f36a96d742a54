import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { Stack } from "@/src/features/stacks/records/model/stack.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "../workload.ts";
import { DATA_PATH, inheritedVolume } from "./workload.ts";

/** Checks the rules of stacks after every entry of the log. Only deployments may change them. */
export class StackChecker {
  /** The first rule that was broken. */
  failure: string | undefined;
  readonly #store: MemoryStore;

  constructor(store: MemoryStore) {
    this.#store = store;
    store.onApply(() => {
      const [broken] = brokenRules(store);
      if (broken) this.failure ??= `after entry ${store.index}: ${broken}`;
    }, ["stack", "version", "deployment", "service"]);
  }

  /** The deployments that still lack their verdict. */
  open(): string[] {
    return [...this.#store.all("deployment")].filter(({ Result }) => Result === "deploying")
      .map(({ ID }) => `${ID} has no verdict`);
  }
}

function* brokenRules(view: View): Iterable<string> {
  for (const service of view.all("service")) {
    const stack = stackOf(service);
    if (stack !== undefined && !view.get("stack", stack)) yield `${service.Spec.Name} has no stack`;
  }
  for (const { ID } of view.all("version")) {
    if (!view.get("deployment", ID)) yield `version ${ID} has no deployment`;
  }
  for (const { ID, Stack, Step, Result } of view.all("deployment")) {
    if (Step !== "done" && view.get("stack", Stack)?.Current !== ID) {
      yield `${ID} is open beside a newer deployment`;
    }
    if (Step === "done" && Result === "deploying") yield `${ID} has ended without a verdict`;
  }
  for (const stack of view.all("stack")) yield* differences(view, stack);
}

/** A stack has the services of its current version's file, and none after `down`. */
function* differences(view: View, { ID, Current = "", Data }: Stack): Iterable<string> {
  // A `down` removes its services in turns.
  if (Current === `${ID}.down` && view.get("deployment", Current)?.Result !== "converged") return;
  const { File = '{"services": {}}' } = view.get("version", Current) ?? {};
  const { services } = JSON.parse(File) as { services: Record<string, { image: string }> };
  const wanted = Object.entries(services).map(([key, { image }]) => `${ID}_${key} ${image}`).sort();
  const found = [...view.all("service")].filter((one) => stackOf(one) === ID)
    .map(({ Spec }) => `${Spec.Name} ${Spec.TaskTemplate?.ContainerSpec?.Image}`).sort();
  if (wanted.join() !== found.join()) yield `${Current} is not whole: [${found}], not [${wanted}]`;
  const listed = Data.find(({ Target }) => Target === DATA_PATH)?.Source;
  if (listed !== inheritedVolume(ID)) yield `${ID} lists the volume ${listed}`;
  const db = view.byName("service", `${ID}_db`);
  const mounted = db && mountsOf(db.Spec).find(({ Target }) => Target === DATA_PATH)?.Source;
  if (db && mounted !== listed) yield `${ID}_db mounts ${mounted} instead of ${listed}`;
}
