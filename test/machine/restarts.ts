// SPDX-License-Identifier: Apache-2.0
/**
 * A guest whose name server is replaced while a client asks it. The client is in a network namespace of the
 * guest, behind a pair of virtual interfaces.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { quoteBlock } from "./manual.ts";
import type { Guest } from "./nspawn.ts";
import type { QueryCount } from "./steady-queries.ts";

export const SERVER = "192.0.2.53";
export const AT_CLIENT = "nsenter --net=/run/netns/client";
export const DROP_INS = "/etc/systemd/system/azimuth.service.d";
export const XDP = { interfaces: ["eth0"], mode: "generic" };

/** For `bootGuest`. */
export const CLIENT_MOUNTS = [
  `--bind-ro=${process.execPath}:/srv/node`,
  `--bind-ro=${join(import.meta.dirname, "steady-queries.ts")}:/srv/steady-queries.mts`,
  "--capability=CAP_BPF,CAP_PERFMON",
  "--system-call-filter=bpf",
];

export const ZONE = `$TTL 300
@ SOA ns1 hostmaster 1 7200 3600 1209600 300
@ NS ns1
ns1 A ${SERVER}
www A 192.0.2.80
`;

/** XDP answers a client on its link only while Linux knows the hardware address, so that is made permanent. */
export async function connectClient({ run }: Guest): Promise<void> {
  await run(`ip netns add client
    ip link add eth0 up type veth peer name far address 02:00:00:00:00:01 netns client
    ip address add ${SERVER}/24 dev eth0
    ip neighbour add 192.0.2.1 lladdr 02:00:00:00:00:01 dev eth0
    ${AT_CLIENT} ip address add 192.0.2.1/24 dev far
    ${AT_CLIENT} ip link set far up`);
}

/** Writes the files of Azimuth. `node` has further options of that section, and `zone` of the zone. */
export async function configureServer(
  { write }: Guest,
  node: object = {},
  zone: object = {},
): Promise<void> {
  const config = {
    node: { state: "/var/lib/azimuth", listen: [`${SERVER}:53`], ...node },
    zones: { "example.org": { file: "example.org.zone", ...zone } },
  };
  await write("/etc/azimuth/example.org.zone", ZONE);
  await write("/etc/azimuth/azimuth.yaml", stringify(config));
}

export async function grantXdp({ run, write }: Guest): Promise<void> {
  await run(`mkdir -p ${DROP_INS}`);
  await write(`${DROP_INS}/xdp.conf`, quoteBlock("xdp.md", "AmbientCapabilities"));
  await run("systemctl daemon-reload");
}

/** The package raises this limit, but a guest cannot change that of its host. */
export function hasLargeBuffers(): boolean {
  return Number(readFileSync("/proc/sys/net/core/rmem_max", "utf8")) >= 4 * 2 ** 20;
}

/** A script that ends when systemd has started the unit again after the end of process `pid`. */
export function awaitReturn(unit: string, pid: string): string {
  const show = `systemctl show --value --property=MainPID ${unit}`;
  return `timeout 120 sh -c 'until [ "$(${show})" != ${pid} ] && systemctl -q is-active ${unit}; do sleep 0.2; done'`;
}

export function readMainPid({ run }: Guest, unit = "azimuth"): Promise<string> {
  return run(`systemctl show --value --property=MainPID ${unit}`);
}

/** `options` are those of steady-queries.ts. */
export async function countQueries(
  { run, write }: Guest,
  options: string,
  script: string,
): Promise<QueryCount> {
  await write("/run/replace.sh", script);
  const client = `/srv/node /srv/steady-queries.mts --server ${SERVER} --name www.example.org`;
  const output = await run(`${AT_CLIENT} ${client} ${options} '. /run/replace.sh'`);
  return JSON.parse(output.split("\n").at(-1)!) as QueryCount;
}
