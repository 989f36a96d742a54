/** The control methods that the simulated person does not call, and why. */
import type { ControlMethod } from "@/src/core/control/methods.ts";

/** Only the leader's own loops call these methods, and the simulator runs these loops. */
export const LEADER_METHODS: readonly ControlMethod[] = [
  "volume.report",
  "volume.looked",
  "volume.recall",
  "volume.aside",
  "volume.progress",
  "volume.moved",
  "volume.copied",
  "volume.copies-checked",
  "volume.taken-over",
  "volume.take-over-stuck",
  "volume.lease",
  "volume.witness-released",
  "volume.doubt",
  "volume.loss-ended",
  "job.progress",
  "job.ended",
];

export const SIMULATED_WITH_PROMISES: readonly ControlMethod[] = [
  "stack.operate",
  "stack.deploy-safely",
  "update.progress",
  "stack.move",
  "stack.backup",
  "stack.restore",
  "update.roll-back",
];

/** These methods cannot touch tasks or data. */
export const REASONS: Readonly<Record<string, readonly string[]>> = {
  "tests/sim/control/promise gives its apps standbys": ["stack.standby"],
  "touches only a clone's own services and data; tests/scenario/clones has its faults": [
    "clone.start",
    "clone.apply",
    "clone.open",
    "clone.remove",
    "clone.deleted",
    "clone.expire",
  ],
  "ends only a notice": ["failover.dismiss"],
  "tests/sim/control/promise has them among its jobs": SIMULATED_WITH_PROMISES,
  "changes only who may join or log in": [
    "token.create",
    "token.revoke",
    "user.create",
    "user.update",
    "user.remove",
    "user.set-password",
    "user.create-token",
    "user.remove-token",
    "user.token-used",
    "user.log-in",
    "user.end-sessions",
    "user.add-factor",
    "user.check-code",
    "user.remove-factor",
    "sign-on.set",
  ],
  "changes only who gets messages": [
    "channel.create",
    "channel.remove",
    "channel.test",
  ],
  "changes only the path between nodes; partitions are simulated": [
    "cluster.wireguard-on",
    "cluster.wireguard-off",
  ],
  "changes only networks, and services with their own method": ["network.share", "network.adopt"],
  "writes only to the audit log": ["terminal.open", "access.refuse"],
  "changes only where images come from; failing pulls are simulated": [
    "image.put",
    "image.built",
    "image.rescued",
    "image.place",
    "image.remove",
    "registry.login",
    "registry.logout",
  ],
  "changes only floating addresses": [
    "floating.add",
    "floating.remove",
    "floating.seen",
  ],
  "changes only the proxy's settings and certificates": [
    "web.update",
    "domain.unprotect",
    "dashboard.enable",
    "dashboard.disable",
    "dashboard.certify",
    "web.keep",
    "web.ports",
    "certificate.put",
    "certificate.bring",
    "certificate.failed",
    "certificate.plan",
    "certificate.retry",
    "certificate.remove",
  ],
  "changes only the record of a Git repository; its deployments call the methods for services": [
    "repo.create",
    "repo.update",
    "repo.remove",
    "repo.look",
    "repo.looked",
  ],
  "changes services with their own methods; tests/sim/control/stacks simulates the rest": [
    "stack.write",
    "stack.keep-volumes",
    "stack.standby-node",
  ],
  "changes only the list of problems": ["job.stalls", "checkup.store"],
  "changes only what is known about newer images": ["outdated.check"],
  "creates a service whose node checks its data; tests/scenario/services/one_off_test.ts has the rules":
    [
      "stack.run",
      "stack.attach",
      "stack.one-off",
    ],
  "tests/scenario/updates/safe_update_test.ts has a new leader at each point, and a lab has power cuts":
    [
      "update.begin",
      "update.schedule",
      "update.set",
    ],
  "follows a folder that its node has renamed while the stack is down": [
    "stack.eject",
  ],
  "joins the simulated moves, backups and restores; deno task faults databases has it on real engines":
    [
      "stack.blanks",
      "stack.plan-backups",
    ],
  "only touches the clone of a proof, and tests/scenario/clones has its faults": [
    "proof.start",
    "proof.place",
    "proof.finish",
  ],
  "only writes an entry of the audit log": [
    "stack.download",
    "stack.restore-path",
    "volume.download",
  ],
  "checks the repository, and changes no task and no volume": [
    "repository.check",
    "repository.cancel-check",
    "repository.limit-checks",
    "repository.checked",
    "repository.inventory",
    "repository.check-ended",
  ],
  "ends only the problem of a last good copy": ["volume.loss-accepted"],
  "stores only the time of the weekly prune": ["repository.pruned"],
  "changes only the passwords of the repository": [
    "repository.keyed",
    "repository.swapped",
    "repository.password",
    "repository.keys-removed",
  ],
};
