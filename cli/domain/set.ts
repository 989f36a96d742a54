import { FleetError, messageOf } from "../../src/base/errors.ts";
import { Blocks } from "../render/blocks.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";

interface Settings {
  readonly Email: string;
  readonly Authority: string;
  readonly DnsHook: string;
  readonly Config: string;
  readonly TrustedProxies?: readonly string[];
}

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command)
      .value("--email <address>", "Address for the authority's warnings about certificates")
      .value("--authority <url>", 'ACME directory (default Let\'s Encrypt), or "cluster" for none')
      .value("--authority-root <path>", "File with the root of a private authority")
      .value("--dns-hook <program>", "Program on each manager that sets TXT records")
      .value("--config <path>", "File with additions to HAProxy's configuration")
      .value("--trusted-proxies <list>", "Addresses or subnets of proxies in front, with commas")
      .addHelpText(
        "after",
        "\nWithout options, this shows the settings. An empty value removes one. The program of --dns-hook is called with\n" +
          "set NAME VALUE, and later with remove NAME VALUE; it ends when the record is public.",
      )
      .examples(
        "fleet domain set --trusted-proxies 192.168.1.2,10.8.0.0/24",
        "fleet domain set --dns-hook /usr/local/bin/set-txt",
        "fleet domain set --config more.cfg",
      ),
  async run(context, _args, { format, ...flags }) {
    const { client } = context;
    const trusted = flags.trustedProxies?.split(/[,\s]+/).filter(Boolean);
    if (Object.keys(flags).length > 0) {
      await client.post("/fleet/domains/settings", {
        body: {
          ...(flags.email === undefined ? {} : { Email: flags.email }),
          ...(flags.authority === undefined ? {} : { Authority: flags.authority }),
          ...(flags.dnsHook === undefined ? {} : { DnsHook: flags.dnsHook }),
          ...(trusted ? { TrustedProxies: trusted } : {}),
          ...await file(context, "AuthorityRoot", flags.authorityRoot),
          ...await file(context, "Config", flags.config),
        },
      });
    }
    const settings = await client.get<Settings>("/fleet/domains/settings");
    if (trusted?.length && !settings.TrustedProxies) {
      throw new FleetError(
        "unavailable",
        "a manager has a version of fleet that does not know trusted proxies: upgrade it first (fleet upgrade --all)",
      );
    }
    if (format === "json") return printJson(context, settings);
    context.env.stdout.write(
      new Blocks().line("Email", settings.Email || "none")
        .line("Authority", settings.Authority)
        .line("DNS hook", settings.DnsHook || "none")
        .line("Trusts", settings.TrustedProxies?.join(", ") ?? "no proxy")
        .line("Additions", settings.Config === "" ? "none" : `\n${settings.Config.trimEnd()}`)
        .toString(),
    );
  },
});

async function file({ env }: VerbContext, name: string, path: string | undefined) {
  if (path === undefined) return {};
  if (path === "") return { [name]: "" };
  try {
    return { [name]: new TextDecoder().decode(await env.readFile(path)) };
  } catch (error) {
    throw new FleetError("invalid", `cannot read ${path}: ${messageOf(error)}`);
  }
}
