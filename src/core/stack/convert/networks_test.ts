import assert from "node:assert/strict";
import { configText } from "../write/config_text.ts";
import { type DesiredStack, desiredStack } from "./desired.ts";
import { load, web } from "../test_support.ts";

async function desired(...texts: string[]): Promise<DesiredStack> {
  const { file } = await load(texts);
  const stack = desiredStack("s", file);
  assert.deepEqual(desiredStack("s", (await load(configText(file))).file), stack);
  return stack;
}

const portsLabel = async (...texts: string[]): Promise<string | undefined> =>
  (await desired(...texts)).services[0]!.TaskTemplate!.ContainerSpec!.Labels!["fleet.ports"];
const ports = (list: string): string => web(`    ports: [${list}]\n`);

Deno.test("every form of a port keeps its address", async () => {
  for (
    const [list, label] of [
      ['"127.0.0.1:81-82:91-92/udp"', "127.0.0.1:81:91/udp,127.0.0.1:82:92/udp"],
      ['"127.0.0.1::80"', "127.0.0.1::80/tcp"],
      ['"[0::1]:81:80", "10.0.0.1:81:80"', "10.0.0.1:81:80/tcp,[::1]:81:80/tcp"],
      ['"::1:81:80"', "[::1]:81:80/tcp"],
      ['{host_ip: "::1", target: 80, published: 81}', "[::1]:81:80/tcp"],
      ['"0.0.0.0:81:80", "[::]:81:80", ":82:80", "83:80"', undefined],
    ] as const
  ) assert.equal(await portsLabel(ports(list)), label);
});

Deno.test("a later file or the network can make a port private", async () => {
  const network =
    "networks: {default: {driver: bridge, driver_opts: {com.docker.network.bridge.host_binding_ipv4: 127.0.0.1}}}";
  for (const more of [ports('"127.0.0.1:81:80"'), network]) {
    assert.equal(await portsLabel(ports('"81:80"'), more), "127.0.0.1:81:80/tcp");
  }
});

Deno.test("a linked service starts first", async () => {
  const { services } = await desired(web('    links: ["x:mysql"]\n  x: {image: x}'));
  assert.deepEqual(services.map(({ Name }) => Name), ["s_x", "s_web"]);
});

Deno.test("network settings that cannot work are refused with a way out", async () => {
  const fixed = "    networks: {default: {ipv4_address: 10.9.0.2}}\n";
  const subnet = "networks: {default: {ipam: {config: [{subnet: 10.9.0.0/24}]}}}";
  for (
    const [lines, message] of [
      [fixed, /add one under networks.default.ipam/],
      [`${fixed}    scale: 2\n${subnet}`, /run one replica/],
      [
        `${fixed}    deploy:
      mode: replicated-job
      labels: {fleet.schedule: "@daily", fleet.schedule.overlap: both}\n${subnet}`,
        /let no runs overlap/,
      ],
      [`${fixed}  b:\n    image: x\n${fixed}${subnet}`, /web has 10.9.0.2 too/],
      ['    mac_address: "02:00:00:00:00:01"', /remove mac_address/],
      ['    ports: ["300.0.0.1:81:80"]', /not an IP address/],
      ["networks: {default: {driver: weave}}", /declare it as external/],
      [
        "networks: {default: {driver: bridge, driver_opts: {com.docker.network.bridge.enable_icc: 'false'}}}",
        /separate networks/,
      ],
    ] as const
  ) await assert.rejects(load(web(lines)), message);
});
