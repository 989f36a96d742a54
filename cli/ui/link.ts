import { defineVerb, type VerbContext } from "../verb.ts";
import { addJsonFlag, type JsonFlag, printJson } from "../json_flag.ts";

interface Flags {
  readonly readOnly?: boolean;
  readonly quiet?: boolean;
}

interface Link {
  readonly URL: string;
  readonly DirectURL?: string;
  /** The public address of the manager, if the dashboard is closed there. */
  readonly ClosedAt?: string;
  readonly SecondsLeft: number;
}

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command)
      .flag("--read-only", "Create a link without permission for changes")
      .flag("-q, --quiet", "Print the link only")
      .examples("fleet ui enable", "fleet ui", "fleet ui --read-only"),
  run: (context, _args, flags) => printLink(context, flags),
});

export async function printLink(
  { client, print }: VerbContext,
  { readOnly, quiet, format }: Flags & JsonFlag,
): Promise<void> {
  const link = await client.post<Link>(
    "/fleet/ui/links",
    {
      body: { Role: readOnly ? "read-only" : "operator" },
    },
  );
  if (format === "json") return printJson({ print }, link);
  print(link.URL);
  if (quiet) return;
  if (link.DirectURL) print(`or, without the domain: ${link.DirectURL}`);
  if (link.ClosedAt) {
    const { port } = new URL(link.DirectURL ?? link.URL);
    const tunnel = `ssh -L ${port}:127.0.0.1:${port} ${link.ClosedAt}`;
    print(`\nThe dashboard is closed at this machine's public address. Reach it with: ${tunnel}`);
  }
  const what = readOnly ? "view the cluster" : "view and change the cluster";
  const minutes = link.SecondsLeft / 60;
  print(`\nAnyone with this link can ${what}. It works once, within ${minutes} minutes.`);
}
