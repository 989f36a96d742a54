/** The scenes on which the others build. */
import { likeCompose, likeDocker, onBothSides, type Scene } from "../scene.ts";

export const CLUSTER: Scene = {
  name: "cluster",
  needs: [],
  steps: [
    { fleet: "init --advertise-addr $H1", peer: "docker swarm init --advertise-addr $PEER" },
    {
      fleet: "registry login -u $REGISTRY_USER --password-stdin $REGISTRY <$ROOT/password",
      peer: "docker login -u $REGISTRY_USER --password-stdin $REGISTRY <$ROOT/password",
    },
    ...onBothSides("docker compose pull"),
  ],
};

const LOG_LINE = `10.0.0.1 - - "GET /products/%.0f HTTP/1.1" 200 512 "-" "Mozilla/5.0"`;

/** Leaves the app running on both sides, with its files and its log. */
export const APP: Scene = {
  name: "app",
  needs: [CLUSTER],
  steps: [
    { fleet: "up -d", peer: "docker compose up -d", note: "the first" },
    likeCompose("cp ../built/files db:/rows"),
    ...onBothSides(
      `seq -f '${LOG_LINE}' $LOG_LINES | $COMPOSE exec -T web sh -c 'cat >/proc/1/fd/1'`,
    ),
  ],
};

export const SECOND_MACHINE: Scene = {
  name: "second-machine",
  needs: [CLUSTER],
  steps: [
    { run: "fleet join-token -q worker >$ROOT/token" },
    { fleet: "join --token-file $ROOT/token $H1", on: "h2" },
    { run: "eventually 'fleet node ls | grep h2.*Ready'" },
    likeDocker("node ls", { reads: true, note: "two machines" }),
  ],
};
