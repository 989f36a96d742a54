/** The control methods that the simulated person does not call, and why. */
import type { ControlMethod } from "../../../../src/core/control/methods.ts";

/** Only the leader's own loops call these methods, and the simulator runs these loops. */
export const LEADER_METHODS: readonly ControlMethod[] = [
  "volume.report",
  "volume.looked",
  "volume.recall",
  "volume.aside",
  "volume.progress",
  "volume.moved",
  "volume.copied",
  "volume.taken-over",
  "volume.lease",
  "volume.witness-released",
  "volume.doubt",
  "volume.loss-ended",
  "volume.job-progress",
  "volume.job-ended",
];

/** These methods cannot touch tasks or data. */
export const REASONS: Readonly<Record<string, readonly string[]>> = {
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
  "changes only who gets messages": ["channel.create", "channel.remove", "channel.test"],
  "changes only the path between nodes; partitions are simulated": [
    "cluster.wireguard-on",
    "cluster.wireguard-off",
  ],
  "writes only to the audit log": ["terminal.open", "access.refuse"],
  "changes only where images come from; failing pulls are simulated": [
    "image.put",
    "image.place",
    "image.remove",
    "registry.login",
    "registry.logout",
  ],
  "changes only floating addresses": ["floating.add", "floating.remove", "floating.seen"],
  "changes only the proxy's settings and certificates": [
    "web.update",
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
    "stack.cancel",
    "stack.conclude",
  ],
  "follows a folder that its node has renamed while the stack is down": ["stack.eject"],
  "stores only the time of the weekly prune": ["repository.pruned"],
  "changes only the password that nodes get for the repository": ["repository.keyed"],
};
