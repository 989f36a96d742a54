/** Keeps the results of slow build steps that depend only on a text and on the pinned tools. */
import { createHash } from "node:crypto";
import { fromRoot } from "./run.ts";

const FOLDER = fromRoot("dist/cache/steps");
/** With more results than this, the cache starts empty again. */
const MAX_RESULTS = 1_000;

type Step = (text: string) => Uint8Array | Promise<Uint8Array>;

/** The step's source is part of the key, so its options must stand in its own body. */
export async function cached(step: Step, text: string): Promise<Uint8Array> {
  const key = createHash("sha256").update(await Deno.readFile(fromRoot("deno.lock")))
    .update(`${Deno.version.deno}\n${step}\n${text}`).digest("hex");
  const kept = await Deno.readFile(`${FOLDER}/${key}`).catch(() => undefined);
  if (kept) return kept;
  const result = await step(text);
  // Another build can empty the folder meanwhile, which only costs time.
  await keep(key, result).catch(() => {});
  return result;
}

async function keep(key: string, result: Uint8Array): Promise<void> {
  await Deno.mkdir(FOLDER, { recursive: true });
  if ([...Deno.readDirSync(FOLDER)].length >= MAX_RESULTS) {
    return await Deno.remove(FOLDER, { recursive: true });
  }
  const unfinished = await Deno.makeTempFile({ dir: FOLDER });
  await Deno.writeFile(unfinished, result);
  await Deno.rename(unfinished, `${FOLDER}/${key}`);
}
