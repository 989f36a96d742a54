import { readText } from "../read_text.ts";
import { Blocks } from "../render/blocks.ts";
import { defineVerb } from "../verb.ts";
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
      // An empty path removes the setting.
      const file = async (path?: string) => path && await readText(context.env, path);
      await client.post("/fleet/domains/settings", {
        body: {
          Email: flags.email,
          Authority: flags.authority,
          DnsHook: flags.dnsHook,
          TrustedProxies: trusted,
          AuthorityRoot: await file(flags.authorityRoot),
          Config: await file(flags.config),
        },
      });
    }
    const settings = await client.get<Settings>("/fleet/domains/settings");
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
