/** Accounts, domains, Git and the other settings of a cluster. */
import { likeDocker, type Scene } from "../scene.ts";
import { CLUSTER } from "./start.ts";

export const ACCOUNT: Scene = {
  name: "account",
  needs: [CLUSTER],
  steps: [{ fleet: "user add --role administrator --password-file $ROOT/password ann" }],
};

/** Serves the description of an OpenID provider, which also answers a ping. */
const PROVIDER = `issuer=http://127.0.0.1:8099; mkdir -p $ROOT/www/.well-known
  printf '{"issuer":"%s","authorization_endpoint":"%s/a","token_endpoint":"%s/t","jwks_uri":"%s/k"}' \\
    $issuer $issuer $issuer $issuer >$ROOT/www/.well-known/openid-configuration
  echo fine >$ROOT/www/index.html; busybox httpd -p 127.0.0.1:8099 -h $ROOT/www`;

export const SETTINGS: Scene = {
  name: "settings",
  needs: [ACCOUNT],
  smallOnly: true,
  steps: [
    { run: `${PROVIDER}; fleet user add -q bob` },
    { fleet: "user ls", reads: true },
    { fleet: "user set --role maintainer --stack shop bob" },
    { fleet: "user password --password-file $ROOT/password bob" },
    // Only the dashboard sets a second factor up, so this is the time until the refusal.
    { fleet: "user reset-factor bob", mayReport: true },
    { fleet: "user token create --name ci bob" },
    { fleet: "user token ls", reads: true },
    { fleet: "user token rm bob ci" },
    { fleet: "user session ls", reads: true },
    { fleet: "user session end bob" },
    { fleet: "user rm bob" },
    {
      fleet:
        "user sign-on set --client-id fleet --client-secret-file $ROOT/password http://127.0.0.1:8099",
    },
    { fleet: "user sign-on show", reads: true },
    { fleet: "user sign-on rm" },
    { fleet: "notify add ping http://127.0.0.1:8099/" },
    { fleet: "notify ls", reads: true },
    { fleet: "notify test ping" },
    { fleet: "notify rm ping" },
    { fleet: "token create" },
    { fleet: "token ls", reads: true },
    { run: "fleet token ls -q >$ROOT/token" },
    { fleet: "token revoke $(<$ROOT/token)" },
    { fleet: "policy set --image-cleanup 90%" },
    { fleet: "update --task-history-limit 4", peer: "docker swarm update --task-history-limit 4" },
    { fleet: "ui enable --port 2391" },
    { fleet: "ui status", reads: true },
    { fleet: "ui", reads: true },
    { fleet: "ui disable" },
    { fleet: "floating add ${H1%.*}.200" },
    { fleet: "floating ls", reads: true },
    { fleet: "floating rm ${H1%.*}.200" },
    {
      fleet: "context create office --host $FLEET_HOST",
      peer: "docker context create office --docker host=$DOCKER_HOST",
    },
    likeDocker("context ls", { reads: true }),
    likeDocker("context use default"),
    likeDocker("context show", { reads: true }),
    likeDocker("context rm office"),
  ],
};

export const DOMAINS: Scene = {
  name: "domains",
  needs: [CLUSTER],
  smallOnly: true,
  steps: [
    { fleet: "up -d", folder: "site", note: "the first domain" },
    { fleet: "domain ls", reads: true },
    { fleet: "domain root", reads: true },
    { fleet: "domain retry site.lan" },
    { fleet: "domain set --trusted-proxies 192.168.1.2" },
    {
      run:
        `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site.lan \\
              -addext subjectAltName=DNS:site.lan -keyout $ROOT/site.key -out $ROOT/site.crt`,
    },
    { fleet: "domain certificate --cert $ROOT/site.crt --key $ROOT/site.key site.lan" },
    { run: "cd ../site; sed -i s/,allow=private// compose.yaml; fleet up -d" },
    { fleet: "domain unprotect site.lan" },
    { run: "cd ../site; fleet down" },
  ],
};

/** Commits the sample files, and a new version of the stack `pulled`. */
const PUSH = `cd $GIT_FOLDER/work; mkdir -p pulled; cp -r $ROOT/fleet/built/files .
  echo "services: { web: { image: $IMAGE, init: true, command: sleep 9999$RANDOM } }" \\
    >pulled/compose.yaml
  git add -A; git -c user.name=t -c user.email=t@example.com commit -qm change
  git push -q ../home.git HEAD:main`;

const CLONE_URL = "${GIT_URL/:\\/\\//://git:$GIT_TOKEN@}";

export const REPOS: Scene = {
  name: "repos",
  needs: [CLUSTER],
  steps: [
    { run: `echo $GIT_TOKEN >$ROOT/git-token; ${PUSH}` },
    {
      fleet: "repo add --token-file $ROOT/git-token $GIT_URL",
      peer: `git clone ${CLONE_URL} ../home && cd ../home/pulled && docker compose up -d`,
    },
    { fleet: "repo ls", reads: true },
    { run: PUSH },
    {
      fleet: "repo sync home",
      peer: "git -C ../home pull && cd ../home/pulled && docker compose up -d",
    },
    { fleet: "repo update --every 1h home" },
    { fleet: "repo pause home" },
    { fleet: "repo resume home" },
    { run: "fleet repo rm home" },
    { run: `${PUSH}; fleet repo add -d --approve --token-file $ROOT/git-token $GIT_URL` },
    { run: "eventually 'fleet repo ls | grep -i approv'" },
    { fleet: "repo approve --yes home" },
    { fleet: "repo rm home" },
    { run: "fleet stack rm pulled" },
    { run: "cd ../home/pulled; docker compose down", on: "peer" },
  ],
};
