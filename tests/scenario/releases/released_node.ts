/** The sample of a release, which `tests/lab/support/write_sample.ts` has made, in a new folder. */
import { fromRoot } from "@/scripts/run.ts";
import { capture, must } from "@/src/adapters/lab_hosts/process.ts";
import { silentLogger } from "@/src/base/log.ts";
import { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { OneContainer } from "../../support/backup_node.ts";
import { startInnerHelper } from "../../support/inner_helper.ts";

/** The samples of `write_sample.ts`. `early_releases_test.ts` has those of the releases before. */
export const SAMPLES = [
  { commit: "b97e407", version: "0.3.0", level: 3 },
  { commit: "89a5b0b", version: "0.4.0", level: 4 },
  { commit: "bd9fb79", version: "0.5.0", level: 5 },
  { commit: "6e96b7d", version: "0.6.0", level: 6 },
  { commit: "cb08cea", version: "0.7.0", level: 7 },
] as const;
/** It opens the cluster's backup and the repository. */
export const PASSWORD = "a long passphrase";

export interface ReleasedNode extends AsyncDisposable {
  /** It has `cluster.backup` and `repository`. Since 0.6.0, `standby` is a second engine's folder. */
  readonly folder: string;
  readonly dataDir: string;
  /** The engine's folder `fleet-volumes`. */
  readonly own: string;
  readonly engine: OneContainer;
  readonly volumes: NodeVolumes;
  /** The content of a volume's only file. */
  wordOf(volume: string): string;
}

export async function releasedNode(commit: string): Promise<ReleasedNode> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-released-" });
  const sample = fromRoot(`tests/scenario/testdata/release_${commit}.tar.gz`);
  await must(["tar", "-C", folder, "--no-same-owner", "-xzf", sample]);
  const [dataDir, own] = [`${folder}/node`, `${folder}/engine/fleet-volumes`];
  // Notes and journals have the path that the engine's folder had then.
  const { stdout: notes } = await capture(["grep", "-rl", "/docker/", own]);
  for (const note of notes.split("\n").filter(Boolean)) {
    const text = Deno.readTextFileSync(note);
    Deno.writeTextFileSync(note, text.replace(/[^"]*\/docker(?=\/)/g, `${folder}/engine`));
  }
  const dataOf = (volume: string) => `${folder}/engine/volumes/${volume}/_data`;
  for (const volume of ["shop_db", "shop_cache", "blog_posts", "blog_drafts"]) {
    await Deno.mkdir(dataOf(volume), { recursive: true });
  }
  const engine = new OneContainer(`${folder}/engine`);
  engine.running = false;
  return {
    ...{ folder, dataDir, own, engine },
    volumes: new NodeVolumes(engine, dataDir, silentLogger, startInnerHelper),
    wordOf: (volume) => Deno.readTextFileSync(`${dataOf(volume)}/word`),
    [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }),
  };
}
