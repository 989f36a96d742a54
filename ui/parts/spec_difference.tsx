import { HIDDEN } from "@/src/model/access/hidden_values.ts";
import { useValuesShown } from "./variables.tsx";

/** Maximum number of differences shown; a completely new spec would have too many. */
const MAX_LINES = 40;

/** Shows the fields in which two specs differ, one per line. */
export function SpecDifference({ from, to }: { from: unknown; to: unknown }) {
  const [isShown, button] = useValuesShown();
  const isEnv = (path: string) => path.endsWith(".ContainerSpec.Env");
  const shown = (path: string, text: string) => isEnv(path) && !isShown ? HIDDEN : text;
  const lines = [...differences(from, to, "")].slice(0, MAX_LINES);
  if (lines.length === 0) return <p>Nothing changes.</p>;
  return (
    <ul class="plain diff">
      {lines.map(({ path, before, after }) => (
        <li key={path}>
          <code>{path}</code>: {before !== undefined && <del>{shown(path, before)}</del>}{" "}
          {after !== undefined && <ins>{shown(path, after)}</ins>} {isEnv(path) && button}
        </li>
      ))}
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
