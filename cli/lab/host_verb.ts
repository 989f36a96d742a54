import type { LabAct } from "../environment.ts";
import { choice } from "../spec/values.ts";
import type { Verb } from "../verb.ts";
import { addNameFlag, type LabFlags, labName } from "./shared.ts";

interface HostFlags extends LabFlags {
  readonly only?: "agent" | "engine";
}

/** Builds a verb that acts on a lab host. With `--only`, it acts on the host's agent or engine. */
export function hostVerb(act: LabAct, note?: string): Verb<HostFlags> {
  return {
    define(command) {
      const defined = addNameFlag(command.argument("<host>", "h1, h2 …"))
        .value(
          "--only <daemon>",
          "Act on the agent or the engine only, not on the whole host",
          choice("agent", "engine"),
        );
      if (note !== undefined) defined.addHelpText("after", `\n${note}`);
      defined.examples(`fleet lab ${act} h2`, `fleet lab ${act} --only agent h2`);
    },
    async run({ env }, [host = ""], flags) {
      const name = labName(flags);
      const only = flags.only ? { only: flags.only } : {};
      return await (await env.lab()).labHost({ name, host, act, ...only }, env);
    },
  };
}

/**
 * The verbs `cut` and `heal`. `cut` disconnects a host from all other hosts, or from one given
 * host. `heal` reconnects them.
 */
export function cutVerb(cut: boolean): Verb<LabFlags> {
  const verb = cut ? "cut" : "heal";
  return {
    define(command) {
      addNameFlag(
        command.argument("<host>", "h1, h2 …")
          .argument("[other]", "Only between these two hosts (default: the host's cable)"),
      ).examples(`fleet lab ${verb} h1 h2`, `fleet lab ${verb} h3`);
    },
    async run({ env }, hosts, flags) {
      const name = labName(flags);
      return await (await env.lab()).labCut({ name, hosts: [...hosts], cut }, env);
    },
  };
}
