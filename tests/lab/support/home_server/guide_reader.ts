/** Types the pages of docs/guides on a home server. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { type Block, blocksOf, GUIDES } from "../../../support/guide_blocks.ts";
import { runBlock, type Shell } from "../guide_runner.ts";
import { LabRegistry, PASSWORD, USER } from "../registry.ts";
import { DOCKER_SETTINGS, HOME } from "./folders.ts";
import type { HomeHost } from "./home_host.ts";
import type { HomeServer } from "./home_server.ts";
import { publish, STAND_INS, type StandIn } from "./stand_ins.ts";

/** What happens before a block with `given: NAME`, by name. */
export type Events = Readonly<Record<string, () => Promise<unknown>>>;

/** The images that need a stand-in. Every host has busybox itself. */
const IMAGE = /(?<=\bimage: )(?!busybox:)\S+/g;

export class GuideReader {
  /** The output of all blocks so far. */
  said = "";
  /** The environment of later blocks, such as the secrets of a CI. */
  readonly variables: Record<string, string> = {};
  readonly #server: HomeServer;
  readonly #registryHost: HomeHost;
  readonly #registry: LabRegistry;
  readonly #published = new Set<string>();

  private constructor(server: HomeServer, registryHost: HomeHost, registry: LabRegistry) {
    this.#server = server;
    this.#registryHost = registryHost;
    this.#registry = registry;
  }

  /** A registry on the last host takes the place of Docker Hub. Nobody needs to log in there. */
  static async start(server: HomeServer): Promise<GuideReader> {
    const last = server.hosts.at(-1)!;
    const registry = await LabRegistry.start(last.labHost);
    const auths = { [registry.address]: { auth: btoa(`${USER}:${PASSWORD}`) } };
    for (const host of server.hosts) {
      const settings = JSON.parse(await host.read(DOCKER_SETTINGS));
      await host.write(DOCKER_SETTINGS, JSON.stringify({ ...settings, auths }));
    }
    const first = server.hosts[0]!;
    if ((await first.try("fleet node ls")).code === 0) {
      const login = `fleet registry login --username ${USER} --password-stdin ${registry.address}`;
      await first.sh(login, { stdin: PASSWORD });
    }
    return new GuideReader(server, last, registry);
  }

  async publish(name: string, standIn: StandIn | undefined = STAND_INS[name]): Promise<void> {
    assert(standIn, `stand_ins.ts has no image ${name}`);
    await publish(this.#registryHost, this.#registry, name, standIn);
    this.#published.add(name);
  }

  /** Runs the page's blocks, beginning in the home folder. */
  async follow(name: string, events: Events = {}): Promise<void> {
    const page = `${GUIDES}/${name}.md`;
    for (const block of blocksOf(page, await Deno.readTextFile(fromRoot(page)))) {
      if (block.hosts.length === 0) continue;
      if (block.given) {
        assert(events[block.given], `${page}:${block.line}: the test lacks "${block.given}"`);
        await events[block.given]!();
      }
      this.said += await runBlock(this.#server.lab, await this.#own(block), HOME, this.#shell);
    }
  }

  /** The block with the images of the lab's registry. */
  async #own(block: Block): Promise<Block> {
    if (block.language !== "yaml") return block;
    for (const name of block.script.match(IMAGE) ?? []) {
      if (!this.#published.has(name)) await this.publish(name);
    }
    return { ...block, script: block.script.replace(IMAGE, `${this.#registry.address}/$&`) };
  }

  readonly #shell: Shell = async (name, script) => {
    const argv = ["sh", "-c", `PATH=${HOME}/bin:$PATH\n${script}`];
    const output = await this.#server.host(name).run(argv, { env: this.variables });
    const plain = (text: string) => text.replaceAll(`${this.#registry.address}/`, "");
    return { ...output, stdout: plain(output.stdout), stderr: plain(output.stderr) };
  };
}
