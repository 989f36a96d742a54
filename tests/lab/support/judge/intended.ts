/** Differences that stay. Each needs a reason from the cluster, people's data or a released promise. */
import { after, at, changed, edited, had, isKept, isReplaced, names } from "./known.ts";
import type { Known } from "./known.ts";
import type { Service } from "./project.ts";

export const INTENDED: readonly (Known & { readonly reason: string })[] = [
  {
    name: "anonymous volumes outlive down",
    reason: "They often hold the only database, which Compose would leave behind without a name.",
    example: "add web anonymous-volume; compose up -d; compose down; compose up -d",
    explains: (d) =>
      d.aspect === "file" && d.detail!.startsWith("/anonymous/") && d.compose === "none" &&
      after(d, "down", "rm", "docker-rm", "prune"),
  },
  {
    name: "a container that is stopped or removed past fleet comes back",
    reason: "The cluster stores what must run, and a node cannot tell this from a fault.",
    example: "add web; compose up -d; docker-stop web",
    explains: (d) =>
      d.aspect === "running" && d.compose === "0" && at(d, "docker-stop", "docker-rm"),
  },
  {
    name: "a service without a restart policy runs again after a reboot",
    reason: "It also does so on another node when its own is lost, and a reboot looks the same.",
    example: "add web; compose up -d; restart-engine",
    explains: (d) =>
      d.aspect === "running" && d.compose === "0" && at(d, "reboot", "restart-engine"),
  },
  {
    name: "an edit of a mounted file arrives with the next command",
    reason: "Each task has a copy of the project's small files, so that it can run on any node.",
    example: "add web config-file; compose up -d; edit app.conf",
    explains: (d) =>
      d.aspect === "file" && d.fleet < d.compose &&
      (d.detail === "/etc/app.conf" || d.detail === "/run/secrets/password"),
  },
  {
    name: "up replaces a container whose mounted file was edited",
    reason: "A task's copy of the project's files never changes, so the edit needs a new task.",
    example: "add web secret; compose up -d; edit secret.txt; compose up -d",
    explains: (d) =>
      isReplaced(d) && at(d, "up") &&
      (edited(d, "app.conf") && had(d, "config-file") ||
        edited(d, "secret.txt") && had(d, "secret")),
  },
  {
    name: "a new restart policy replaces no container",
    reason: "The cluster holds the policy, and the container has none that could be out of date.",
    example: "add web; compose up -d; add web always; compose up -d",
    explains: (d) =>
      isKept(d) && at(d, "up", "run") && changed(d, "always", "unless-stopped", "on-failure"),
  },
  {
    name: "a member of another service's network stops and starts with that service",
    reason: "Compose leaves it without a network. Released versions promise that it follows.",
    example: "add db; add web network-of-db; compose up -d; crash db",
    explains: (d) =>
      !at(d, "up", "down") && names(d, "db") &&
      had({ ...d, service: undefined }, "network-of-db") &&
      (had(d, "network-of-db") || d.aspect === "name"),
  },
  {
    name: "replicas share a published port",
    reason: "The routing mesh has the port, and spreads its connections.",
    example: "add web port replicas; compose up -d",
    explains: (d) =>
      d.aspect === "exit code" && d.fleet === "0" &&
      /port is already allocated/.test(d.said.compose),
  },
  {
    name: "a container with its own name also answers to Compose's usual name",
    reason: "Apps that run under a released version can use either name.",
    example: "add web container-name; compose up -d",
    explains: (d) =>
      d.aspect === "name" && /^PROJECT-\w+-1$/.test(d.detail!) && d.compose === "none" &&
      had({ ...d, service: d.detail!.split("-")[1] as Service }, "container-name"),
  },
];
