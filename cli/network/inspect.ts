import type { ApiNetwork } from "@/src/client/api_types.ts";
import { addInspectFlags } from "../list_flags.ts";
import { segment } from "@/src/client/query.ts";
import { inspectEach } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    addInspectFlags(command.argument("<network...>", "Names or ids"), false)
      .flag("-v, --verbose", "Also show services and peers")
      .examples("fleet network inspect --format '{{.Driver}}' back"),
  run(context, args, flags) {
    return inspectEach<ApiNetwork>(
      context,
      args,
      flags,
      (reference) =>
        context.client.get(`/networks/${segment(reference)}`, {
          query: { verbose: flags.verbose ? true : undefined },
        }),
    );
  },
});
