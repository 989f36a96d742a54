import type { VmNetwork } from "./vm_network.ts";

export interface CableCapture {
  /** Number of ESP packets. */
  readonly esp: number;
  /** Number of unencrypted packets from or to the UDP port `what.port`. */
  readonly clear: number;
  /** Number of lines in the capture file that contain `what.text`. */
  readonly text: number;
}

const LONGEST_S = 900;
/** Size of a capture file's header, which tcpdump writes when it starts to listen. */
const HEAD_BYTES = 24;

/**
 * Payload of a marker packet, which is sent after all other traffic. Once the marker appears in the
 * capture file, all earlier packets have been written to the file, too.
 */
const LAST = "fleet-last-packet";

/**
 * Captures the traffic of `what.host` while `run` runs. Counts ESP packets, UDP packets on
 * `what.port`, and lines that contain `what.text`.
 */
export async function captureDuring(
  network: VmNetwork,
  what: { readonly host: string; readonly port: number; readonly text: string },
  run: () => Promise<void>,
): Promise<CableCapture> {
  const file = (await network.must("mktemp /tmp/fleet-cable.XXXXXX")).trim();
  const end = network.run(
    `timeout ${LONGEST_S} tcpdump -q -U --immediate-mode -s 0 -B 16384 -i cable -w ${file} host ${what.host} & echo $! >${file}.pid; wait $!`,
    { timeoutMs: (LONGEST_S + 10) * 1000 },
  );
  try {
    await network.must(
      `until [ "$(stat -c %s ${file})" -ge ${HEAD_BYTES} ]; do sleep 0.05; done`,
      { timeoutMs: 60_000 },
    );
    await run();
    await network.must(
      `until grep -qa ${LAST} ${file}; do
         perl -MSocket -e 'socket(S, 2, 2, 17); send(S, "${LAST}", 0, pack_sockaddr_in(9, inet_aton("${what.host}")))'
         sleep 0.1
       done`,
      { timeoutMs: 60_000 },
    );
    await network.run(`kill $(cat ${file}.pid)`);
    await end;
    const count = async (filter: string) =>
      Number(await network.must(`tcpdump -nr ${file} ${filter} 2>/dev/null | wc -l`));
    const text = await network.run(`grep -ac ${what.text} ${file}`);
    return {
      esp: await count("esp"),
      clear: await count(`udp port ${what.port}`),
      text: Number(text.stdout),
    };
  } finally {
    await network.run(`kill $(cat ${file}.pid) 2>/dev/null; rm -f ${file} ${file}.pid`);
    await end;
  }
}
