import { maskedSpecs } from "@/src/model/access/masked_specs.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { useValuesShown } from "./values.tsx";

/** Maximum number of differences shown; a completely new spec would have too many. */
const MAX_LINES = 40;

/** Shows the fields in which two specs differ, one per line. */
export function SpecDifference({ from, to }: { from: ServiceSpec; to: ServiceSpec }) {
  const { isShown, button, lacksSome } = useValuesShown(from, to);
  const [old, next] = isShown ? [from, to] : maskedSpecs(from, to, "none");
  const lines = [...differences(old, next, "")].slice(0, MAX_LINES);
  if (lines.length === 0 && !lacksSome) return <p>Nothing changes.</p>;
  return (
    <ul class="plain diff">
      {lines.map(({ path, before, after }) => (
        <li key={path}>
          <code>{path}</code>: {before !== undefined && <del>{before}</del>}{" "}
          {after !== undefined && <ins>{after}</ins>}
        </li>
      ))}
      {lacksSome && <li>Values that this page does not get can change.</li>}
      {button && <li>{button}</li>}
    </ul>
  );
}

function* differences(
  a: unknown,
  b: unknown,
  path: string,
): Iterable<{ path: string; before?: string; after?: string }> {
  const isObject = (x: unknown): x is Record<string, unknown> =>
    typeof x === "object" && x !== null && !Array.isArray(x);
  if (isObject(a) || isObject(b)) {
    const left = isObject(a) ? a : {};
    const right = isObject(b) ? b : {};
    for (const key of new Set([...Object.keys(left), ...Object.keys(right)])) {
      yield* differences(left[key], right[key], path ? `${path}.${key}` : key);
    }
    return;
  }
  const [before, after] = [JSON.stringify(a), JSON.stringify(b)];
  if (before !== after) {
    yield {
      path,
      ...(before === undefined ? {} : { before }),
      ...(after === undefined ? {} : { after }),
    };
  }
}
