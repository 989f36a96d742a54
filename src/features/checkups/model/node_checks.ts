/** Judges the report that a node gives on its engine, programs, kernel, networks and certificate. */
import { humanDuration } from "@/src/base/duration.ts";
import { isInstallCommand } from "@/src/base/programs.ts";
import type { UsedDisk } from "@/src/model/nodes/disk_use.ts";
import { ENGINE_RULES } from "@/src/model/networks/engine_rules.ts";
import type { Freeze, Health, Lacking } from "@/src/model/nodes/node_health.ts";
import { UNFIT_ENGINES } from "@/src/model/nodes/unfit_engines.ts";
import { ownValue } from "@/src/base/own_value.ts";
import { diskChecks } from "./disk_checks.ts";
import { renumberCommand } from "@/src/model/networks/renumbering.ts";
import { type Check, fine, type Problem } from "@/src/model/problem.ts";
import { FAULT_KINDS } from "@/src/base/fault_kinds.ts";
import { notice, trouble, warning } from "./kinds.ts";
import { withCause } from "@/src/base/errors.ts";

/** If a certificate's renewal time is unknown, start warning this long before it expires. */
const CERTIFICATE_WARNING_MS = 3 * 86_400_000;

/**
 * Judges one node's report. `askedMs` is the asking machine's time.
 */
export function examine(
  name: string,
  health: Health,
  askedMs: number,
  used: readonly UsedDisk[] = [],
): Check[] {
  return [
    engine(name, health),
    ...programs(name, health),
    // A node cannot check these without its engine.
    ...health.Engine.Frozen ? [] : [...overlay(name, health), ...networks(name, health)],
    ...names(name, health),
    ...hidden(name, health),
    ...service(name, health),
    ...waiting(name, health),
    ...images(name, health),
    ...memory(name, health),
    ...diskChecks(name, health, used),
    ...address(name, health),
    ...certificate(name, health, askedMs),
    ...upgrade(name, health),
  ];
}

export function frozenEngine(name: string, freeze: Freeze): Problem {
  // The value comes from a node, so it only chooses between two kinds.
  const kind = freeze === "engine-frozen" ? freeze : "engine-half-frozen";
  const fix =
    `systemctl restart docker on ${name}, which restarts its containers unless live-restore is set`;
  return trouble(kind, name, FAULT_KINDS[kind].sentence, fix);
}

function engine(name: string, { Engine }: Health): Check {
  if (Engine.Frozen) return frozenEngine(name, Engine.Frozen);
  const unfit = ownValue(UNFIT_ENGINES, Engine.Unfit ?? "");
  if (unfit) return trouble("engine-unfit", name, unfit.sentence, `on ${name}, ${unfit.wayOut}`);
  if (Engine.Problem === "") return fine(name, `engine ${Engine.Version} answers`);
  // An engine that tells its version answers, so its problem is its own swarm mode.
  return Engine.Version !== ""
    ? trouble("engine-unfit", name, Engine.Problem, `docker swarm leave --force on ${name}`)
    : trouble(
      "engine-stopped",
      name,
      Engine.Problem,
      `start the engine on ${name}: systemctl start docker`,
    );
}

function programs(name: string, { Programs = {} }: Health): Check[] {
  const { Required, Optional } = Programs;
  return [
    ...(Required
      ? [trouble("program-missing", name, lackingText(Required), installText(name, Required))]
      : []),
    ...(Optional
      ? [notice("program-missing", name, lackingText(Optional), installText(name, Optional))]
      : []),
  ];
}

/**
 * Returns advice on installing the missing programs. The node supplies the install command, and
 * users will paste that command into a shell. The command is therefore shown only if it does
 * nothing but install packages.
 */
const installText = (name: string, { Install }: Lacking) =>
  `${isInstallCommand(Install) ? Install : "install the missing programs"} on ${name}`;

const lackingText = ({ Names, Without }: Lacking) =>
  `${new Intl.ListFormat("en").format(Names)} ${Names.length === 1 ? "is" : "are"} not installed: ${
    Without.join("; ")
  }`;

/** Whether `program` is reported as missing. Its consequences then need no findings. */
const lacks = ({ Programs }: Health, program = "") =>
  [Programs?.Required, Programs?.Optional].some((lacking) => lacking?.Names.includes(program));

function overlay(name: string, health: Health): Check[] {
  const { Overlay, Kernel, Mtu } = health;
  const found: Check[] = [];
  if (Overlay !== "" && (lacks(health, "nft") || lacks(health, "ip"))) {
    // The node's check needs these programs.
  } else if (Overlay !== "") {
    found.push(
      trouble(
        "node-network",
        name,
        `no overlay networks: ${Overlay}`,
        "use a kernel with VXLAN and nftables",
      ),
    );
  } else if (Mtu > 0) found.push(fine(name, `overlay networks work (MTU ${Mtu})`));
  if (Kernel["ipForwarding"] === false) {
    found.push(
      warning(
        "kernel-setting",
        name,
        "IPv4 forwarding is off",
        "sysctl -w net.ipv4.ip_forward=1, and keep it in /etc/sysctl.d",
      ),
    );
  }
  return found;
}

function networks(name: string, health: Health): Check[] {
  const { Networks, Kernel } = health;
  const found: Check[] = [];
  if (Kernel["overlayfs"] === false) {
    found.push(
      notice(
        "kernel-setting",
        name,
        "its kernel has no overlayfs: images are slow and take more disk space",
        "modprobe overlay",
      ),
    );
  }
  if (health.EngineRulesGone) {
    const { sentence, cure } = ENGINE_RULES;
    const fix = `${cure} on ${name}, which restarts its containers unless live-restore is set`;
    found.push(trouble("node-network", name, sentence, fix));
  }
  if (!Networks) return found;
  const { Mesh, Drift, Problems, Missing } = Networks;
  for (const [subject, why] of Object.entries(Problems)) {
    // `EngineRulesGone` is newer than the agent's last audit.
    if (subject === ENGINE_RULES.subject || lacks(health, Missing?.[subject])) continue;
    // The engine's own finding has this cause, and its cure.
    if (why === health.Engine.Problem) continue;
    found.push(
      trouble(
        "node-network",
        name,
        `${subject}: ${why}`,
        `fleet keeps trying; see the log of ${name}'s agent`,
      ),
    );
  }
  if (health.EngineRulesGone) return found;
  if (Drift > 0) {
    found.push(
      notice(
        "network-drift",
        name,
        `${Drift} of its network settings were changed by something else and restored since its agent started`,
        `find what changes them on ${name}: a firewall that reloads its rules, a script, an administrator`,
      ),
    );
  } else if (Object.keys(Problems).length === 0) {
    const by = Mesh === "" ? "" : `, ports by ${Mesh}`;
    found.push(fine(name, `its networks are in order${by}`));
  }
  return found;
}

function names(name: string, { NamesBlocked }: Health): Check[] {
  if (!NamesBlocked) return [];
  return [
    trouble(
      "names-blocked",
      name,
      "its containers cannot resolve names: their queries do not reach the agent",
      `let the firewall of ${name} accept UDP and TCP port 53 from the interfaces fl-*`,
    ),
  ];
}

function service(name: string, { SetIdForbidden }: Health): Check[] {
  if (!SetIdForbidden) return [];
  return [
    trouble(
      "unit-outdated",
      name,
      "its agent may not set setuid and setgid bits, so it cannot restore volumes, and some cannot move to it",
      `remove RestrictSUIDSGID from the service on ${name} (systemctl cat fleet), and restart it`,
    ),
  ];
}

function address(name: string, { LostAddress: lost }: Health): Check[] {
  if (!lost) return [];
  return [
    trouble(
      "address-lost",
      name,
      `other nodes connect to it at ${lost}, but its machine no longer has that address`,
      `fleet address NEW-ADDRESS on ${name}, or restore the machine's old address`,
    ),
  ];
}

function waiting(name: string, { Waiting = [] }: Health): Check[] {
  return Waiting.map(({ Name, Reason }) =>
    trouble(
      "task-unresumed",
      name,
      withCause(`${Name} waits`, Reason),
      `start a manager, or let ${name} reach one; if most managers stay off, fleet recover on one that is left; ` +
        `if ${name} was removed from the cluster, fleet leave --force there`,
    )
  );
}

function images(name: string, { Images = "" }: Health): Check[] {
  if (Images === "") return [];
  const fix = `end the program that has the port on ${name}, then restart fleet`;
  return [warning("images-unstored", name, `stores no images: ${Images}`, fix)];
}

function hidden(name: string, { Hidden = [] }: Health): Check[] {
  return Hidden.map(({ network, subnet, what }) =>
    trouble(
      "network-hides",
      name,
      `it cannot reach ${what}: network ${network} uses ${subnet}`,
      `on a manager, run ${renumberCommand(network)}`,
    )
  );
}

function certificate(name: string, health: Health, nowMs: number): Check[] {
  const { CertificateUntilMs: untilMs, CertificateDueMs: dueMs } = health;
  if (!untilMs) return [];
  const left = untilMs - nowMs;
  const log = `"certificate not renewed" in its agent's log`;
  const earlyMs = (health.CertificateFromMs ?? 0) - health.TimeMs;
  if (earlyMs > 0) {
    const text = `certificate is valid only in ${
      humanDuration(earlyMs)
    }: its clock is behind, or a manager's clock was ahead`;
    return [
      trouble(
        "certificate-invalid",
        name,
        text,
        `set the clocks of ${name} and the managers: timedatectl set-ntp true`,
      ),
    ];
  }
  if (left <= 0) {
    const fix =
      `it is renewed as soon as a manager answers ${name}, within 90 days; check its clock, and look for ${log}`;
    return [trouble("certificate-invalid", name, "certificate has expired", fix)];
  }
  if (nowMs <= (dueMs ?? untilMs - CERTIFICATE_WARNING_MS)) {
    return [fine(name, `certificate valid for ${humanDuration(left)}`)];
  }
  const text = `certificate expires in ${humanDuration(left)} and has not been renewed yet`;
  return [
    warning(
      "certificate-unrenewed",
      name,
      text,
      `check that ${name} is connected to a manager; look for ${log}`,
    ),
  ];
}

function upgrade(name: string, { Trial, RolledBack, Version }: Health): Check[] {
  if (RolledBack !== "") {
    return [
      warning(
        "upgrade-unfinished",
        name,
        `an upgrade to ${RolledBack} failed; ${Version} runs again`,
        `journalctl -u fleet on ${name}`,
      ),
    ];
  }
  return Trial
    ? [notice("upgrade-unfinished", name, `${Version} is on trial`, "wait a minute")]
    : [];
}

/** Raspberry Pi OS turns the memory cgroup off. */
function memory(name: string, { Engine }: Health): Check[] {
  if (!Engine.NoMemoryCgroup) return [];
  return [
    notice(
      "kernel-setting",
      name,
      "its kernel's memory cgroup is off: the memory of its apps is unknown, and memory limits have no effect",
      `add cgroup_enable=memory to the kernel's command line on ${name}, and reboot; on a Raspberry Pi, append it to the one line of /boot/firmware/cmdline.txt`,
    ),
  ];
}
