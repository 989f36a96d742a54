/** A host outside all sites. It serves the registry, and visits published ports. */
import { until } from "../../../support/until.ts";
import type { HomeHost } from "../home_server/home_host.ts";
import { HOME } from "../home_server/folders.ts";

const MANIFEST = "application/vnd.docker.distribution.manifest.v2+json";
const OCI_MANIFEST = "application/vnd.oci.image.manifest.v1+json";

export const registryOf = (outsider: HomeHost): string => `${outsider.address}:5000`;

/** Serves `app:1` and `app:2`, which have their tag in the variable VERSION, until the lab ends. */
export async function startRegistry(outsider: HomeHost): Promise<void> {
  const registry = registryOf(outsider);
  const storage = { filesystem: { rootdirectory: `${HOME}/registry` } };
  const config = { version: 0.1, storage, http: { addr: registry } };
  await outsider.labHost.stop("agent");
  await outsider.write(`${HOME}/registry.yml`, JSON.stringify(config));
  await outsider.sh("setsid -f docker-registry serve registry.yml </dev/null >/dev/null 2>&1");
  await until(
    "the registry answers",
    async () => (await outsider.run(["curl", "-f", `http://${registry}/v2/`])).code === 0,
  );
  await outsider.sh(`for tag in 1 2; do
  docker commit -c "ENV VERSION=$tag" "$(docker create busybox:latest)" ${registry}/app:$tag
  docker push ${registry}/app:$tag
done`);
  await outsider.labHost.stop("dockerd");
}

/** Makes `app:TAG` in the registry another name of `app:VERSION`. */
export async function moveTag(outsider: HomeHost, tag: string, version: 1 | 2): Promise<void> {
  const manifests = `http://${registryOf(outsider)}/v2/app/manifests`;
  await outsider.sh(`
type=$(curl -fsS -H 'Accept: ${MANIFEST}, ${OCI_MANIFEST}' -o ${tag}.json -w '%{content_type}' ${manifests}/${version})
curl -fsS -X PUT -H "Content-Type: $type" --data-binary @${tag}.json ${manifests}/${tag}`);
}
