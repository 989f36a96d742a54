/** Commands that change a Compose project. Each scene leaves the app running. */
import { likeCompose, likeDocker, onBothSides, type Scene } from "../scene.ts";
import { APP, CLUSTER } from "./start.ts";

export const ONE_SERVICE: Scene = {
  name: "one-service",
  needs: [APP],
  steps: [
    likeCompose("run --rm -T worker0 true"),
    likeCompose("restart web", { note: "one service" }),
    { fleet: "restart shop_db", peer: "docker restart shop-db-1" },
    { fleet: "stop shop_worker0", peer: "docker stop shop-worker0-1" },
    { fleet: "start shop_worker0", peer: "docker start shop-worker0-1" },
    likeCompose("scale worker0=2"),
    ...onBothSides("$COMPOSE scale worker0=1"),
    likeCompose("kill worker0"),
    likeCompose("rm -f worker0"),
    likeCompose("create worker0"),
    ...onBothSides("echo MODE=b >.env"),
    likeCompose("up -d", { note: "one variable changed" }),
    likeCompose("commit db shop/debug:1"),
    likeCompose("pull"),
  ],
};

export const ALL_SERVICES: Scene = {
  name: "all-services",
  needs: [APP],
  steps: [
    likeCompose("pause"),
    likeCompose("unpause"),
    likeCompose("restart"),
    likeCompose("stop"),
    likeCompose("start"),
    likeCompose("down"),
    likeCompose("up -d", { note: "after down" }),
  ],
};

export const VERSIONS: Scene = {
  name: "versions",
  needs: [APP],
  steps: [
    {
      run: `mkdir -p $ROOT/bin; editor=$ROOT/bin/vi
            echo 'sed -i s/hello/hallo/ "$1"' >$editor; chmod +x $editor`,
    },
    { fleet: "stack edit --yes shop" },
    { fleet: "stack rollback --yes shop" },
    { fleet: "stack checkout shop $ROOT/checkout", peer: "cp -a . $ROOT/copy" },
    {
      run: `printf 'FROM busybox:latest\\nLABEL new=1\\n' | docker build -t $REGISTRY/web:1 -
            docker push $REGISTRY/web:1`,
      on: "peer",
    },
    { fleet: "stack update --yes shop", peer: "docker compose pull && docker compose up -d" },
  ],
};

export const SHORT_LIVED: Scene = {
  name: "short-lived",
  needs: [CLUSTER],
  smallOnly: true,
  steps: [
    ...onBothSides("cd ../talker; $COMPOSE up -d"),
    likeCompose("attach --no-stdin --sig-proxy=false web", { folder: "talker", until: "tick" }),
    { fleet: "down", peer: "docker compose down", folder: "talker" },
    ...onBothSides("cd ../talker; $COMPOSE up -d"),
    likeCompose("wait web", { folder: "talker", before: "$COMPOSE exec -T web touch /end" }),
    ...onBothSides("cd ../talker; $COMPOSE down"),
  ],
};

export const BUILDS: Scene = {
  name: "builds",
  needs: [CLUSTER],
  steps: [
    likeCompose("build", { folder: "built" }),
    likeCompose("build", { folder: "built", note: "nothing changed" }),
    likeCompose("push", { folder: "built" }),
    { fleet: "image push $REGISTRY/built:1 extra:1" },
    likeDocker("image ls", { reads: true }),
    { fleet: "image inspect extra:1", peer: "docker image inspect $IMAGE", reads: true },
    { fleet: "image rm extra:1", peer: "docker image rm $REGISTRY/built:1" },
    { fleet: "image prune", peer: "docker image prune -f" },
  ],
};

export const LOCAL_IMAGE: Scene = {
  name: "local-image",
  needs: [CLUSTER],
  steps: [
    ...onBothSides(
      `docker run --name filled $IMAGE sh -c "head -c $((IMAGE_MIB * 1048576)) /dev/urandom >/large"
       docker commit filled local:1; docker rm filled`,
    ),
    likeCompose("up -d", { folder: "local", note: "a local image" }),
    { run: "eventually 'fleet image ls | grep library/local'" },
    { fleet: "eject --yes", folder: "local" },
    { run: "cd ../local; docker compose down" },
    { run: "cd ../local; docker compose down", on: "peer" },
  ],
};
