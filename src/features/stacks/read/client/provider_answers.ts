/**
 * A service with `provider` is a program on this machine, which answers with variables. Only the
 * first reading of a project runs these programs, because the files may have another person's edits
 * by the next reading.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { Provide } from "./providers.ts";
import type { ComposeFlags } from "./find_compose.ts";

/** Returns the flags for the first reading, and for later ones, which reuse its `answers`. */
export function rememberProviders<Flags extends ComposeFlags>(flags: Flags) {
  const answers = new Map<string, Awaited<ReturnType<Provide>>>();
  const { provide } = flags;
  if (!provide) return { answers, firstFlags: flags, laterFlags: flags };
  const run: Provide = async (provider) => {
    const variables = await provide(provider);
    answers.set(provider.key, variables);
    return variables;
  };
  const recall: Provide = ({ key }) =>
    answers.has(key)
      ? Promise.resolve(answers.get(key)!)
      : Promise.reject(new FleetError("invalid", `an edit adds the provider ${key}`));
  return {
    answers,
    firstFlags: { ...flags, provide: run },
    laterFlags: { ...flags, provide: recall },
  };
}
