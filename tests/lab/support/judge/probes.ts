/** Shell scripts that look around in a container or on a host, and print one fact in each line. */
import type { Aspect, Fact } from "./differences.ts";
import { innerPort, outerPort, type Service, type Trait } from "./project.ts";

/** The folders in which a server leaves marks. `/tmp` is in no volume. */
const PLACES = ["/tmp", "/volume", "/anonymous", "/shared", "/folder", "/media", "/memory"];
const FILES = ["/etc/app.conf", "/run/secrets/password", "/tmp/hooked"];
const END = "end";
/** Long enough for a busy machine. A closed port or an unknown name fails at once. */
const ANSWER_SECONDS = 8;

/** `asks ADDRESS PORT FACT` prints the fact if a server answers. */
const ASKS = `asks() {
  timeout ${ANSWER_SECONDS} wget -qO /dev/null "http://$1:$2/group" 2>/dev/null && echo "$3 answers"
}`;

interface Inside {
  readonly project: string;
  readonly service: Service;
  readonly servers: readonly Service[];
  /** All traits that the script ever has. */
  readonly traits: readonly Trait[];
  readonly step: number;
}

const namesOf = (server: Service, traits: readonly Trait[]): string[] => [
  ...[server, `PROJECT-${server}-1`],
  ...traits.includes("alias") ? [`${server}-alias`] : [],
  ...traits.includes("hostname") ? [`${server}-host`] : [],
  ...traits.includes("container-name") ? [`PROJECT-${server}-box`] : [],
];

/**
 * Prints a container's variables, its files and the names that answer. It leaves a mark with the
 * step's number in each folder, and prints each writer's newest mark from an earlier step. So the
 * loss of a file shows in one step only, and the probe can run again within a step.
 */
export function insideProbe({ project, service, servers, traits, step }: Inside): string {
  const asks = servers.flatMap((server) =>
    namesOf(server, traits).map((name) =>
      `asks ${name.replace("PROJECT", project)} ${innerPort(server)} "name ${name}" &`
    )
  );
  return `${ASKS}
env | sed '/^\\(HOSTNAME\\|PWD\\|SHLVL\\)=/d; s/^/variable /; s/=/ /'
for file in ${FILES.join(" ")}; do [ ! -f $file ] || echo "file $file holds $(cat $file)"; done
for place in ${PLACES.join(" ")}; do
  [ -d $place ] || continue
  for writer in ${servers.join(" ")}; do
    mark=${step - 1}
    while [ $mark -gt 0 -a ! -e $place/$writer.$mark ]; do mark=$((mark - 1)); done
    [ $mark = 0 ] || echo "file $place/$writer is from step $mark"
  done
  touch $place/${service}.${step} || echo "file $place is read-only"
done
export RES_OPTIONS=timeout:${ANSWER_SECONDS}
${asks.join("\n")}
wait
echo ${END}`;
}

/** Prints the servers whose published port answers at an address. `from` names the visitor. */
export function portProbe(
  address: string,
  ports: string,
  servers: readonly Service[],
  from: string,
): string {
  const lines = servers.map((server) =>
    `asks ${address} ${outerPort(server, ports)} "port ${server}-from-${from}" &`
  );
  return `${ASKS}\n${lines.join("\n")}\nwait\necho ${END}`;
}

/** @throws Error if the probe has not run to its end, as in a container that has stopped */
export function factsIn(output: string | undefined, service?: Service): Fact[] {
  const lines = output?.trimEnd().split("\n") ?? [];
  if (lines.pop() !== END) throw new Error(`the probe of ${service ?? "the ports"} was cut off`);
  return lines.map((line) => {
    const [aspect, detail = "", ...value] = line.split(" ");
    return { aspect: aspect as Aspect, detail, value: value.join(" "), ...service && { service } };
  });
}
