/** Commands that Docker Swarm has too. */
import { likeDocker, onBothSides, type Scene } from "../scene.ts";
import { CLUSTER } from "./start.ts";

const DEPOT_CONTAINERS = "$(docker ps -q -f label=com.docker.stack.namespace=depot | wc -l)";
const SERVICE_FLAGS = "-q --init --with-registry-auth --endpoint-mode dnsrr";

export const STACKS: Scene = {
  name: "stacks",
  needs: [CLUSTER],
  steps: [
    likeDocker("stack config -c depot.yaml", { reads: true }),
    {
      fleet: "stack deploy -c depot.yaml depot",
      // Docker's own wait takes five seconds for each service, one after the other.
      peer: `docker stack deploy -d --with-registry-auth -c depot.yaml depot &&
             eventually '[ ${DEPOT_CONTAINERS} = $SERVICES ]'`,
    },
    {
      fleet: "stack deploy -c depot.yaml depot",
      peer: "docker stack deploy -d --with-registry-auth -c depot.yaml depot",
      note: "nothing changed",
    },
    { fleet: "stack diff -c depot.yaml depot", reads: true },
    likeDocker("stack ls", { reads: true }),
    likeDocker("stack ps depot", { reads: true }),
    likeDocker("stack services depot", { reads: true }),
    likeDocker("service ls", { reads: true }),
    likeDocker("service ps depot_part0", { reads: true }),
    likeDocker("service inspect depot_part0", { reads: true }),
    likeDocker("node ps", { reads: true }),
    ...onBothSides("docker service ps -q depot_part0 >task"),
    { fleet: "task inspect $(<task)", peer: "docker inspect $(<task)", reads: true },
    {
      run: "sed 0,/99999/s//88888/ depot.yaml >next.yaml; fleet stack deploy -d -c next.yaml depot",
    },
    { fleet: "stack cancel depot" },
    { fleet: "stack rm depot" },
    { fleet: "import swarm --from $PEER_ENGINE --stopped --new-subnets" },
    { run: "fleet stack rm depot" },
    { run: `docker stack rm depot; eventually '[ ${DEPOT_CONTAINERS} = 0 ]'`, on: "peer" },
  ],
};

export const SERVICES: Scene = {
  name: "services",
  needs: [CLUSTER],
  smallOnly: true,
  steps: [
    likeDocker("network create --driver overlay back"),
    likeDocker("secret create word app.env"),
    likeDocker("config create page app.env"),
    likeDocker(
      `service create ${SERVICE_FLAGS} --name solo --network back --secret word --config page $IMAGE sleep 99999`,
    ),
    likeDocker("service scale solo=3"),
    likeDocker("service update -q --env-add MODE=b solo"),
    likeDocker("service rollback -q solo"),
    likeDocker("secret ls", { reads: true }),
    likeDocker("secret inspect word", { reads: true }),
    likeDocker("config ls", { reads: true }),
    likeDocker("config inspect page", { reads: true }),
    { run: "fleet service scale -d solo=1" },
    { fleet: "secret update word depot.yaml" },
    { fleet: "config update page depot.yaml" },
    { fleet: "network renumber --yes --subnet 10.99.0.0/24 back" },
    likeDocker("service rm solo"),
    ...onBothSides(`eventually '[ -z "$(docker ps -aq -f name=solo)" ]'`),
    likeDocker("secret rm word"),
    likeDocker("config rm page"),
    likeDocker("network rm back"),
    {
      fleet: "run --name once --init $IMAGE -- sleep 99999",
      peer: "docker run -d --name once --init $IMAGE sleep 99999",
    },
    { run: "fleet service rm once; docker network create own" },
    { run: "docker rm -f once", on: "peer" },
    { fleet: "network share --yes own" },
  ],
};
