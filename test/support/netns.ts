// SPDX-License-Identifier: Apache-2.0
/**
 * Two network namespaces with a pair of virtual Ethernet interfaces between them, made for one test and
 * removed at its end, also when it fails. No interface of the machine is touched.
 */
import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { TestContext } from "node:test";

export interface Side {
  readonly namespace: string;
  readonly interfaceName: string;
  readonly v4: string;
  readonly v6: string;
}

export interface Net {
  readonly server: Side;
  readonly client: Side;
  /** The command that runs another one in the namespace of a side. */
  inside(side: Side, ...command: readonly string[]): readonly [string, readonly string[]];
  /** Runs `ip` in the namespace of a side; throws what it says when it fails. */
  ip(side: Side, ...args: readonly string[]): string;
  /** Makes the pair of interfaces again, after a test has deleted it. */
  connect(): void;
}

function ip(...args: readonly string[]): string {
  const run = spawnSync("ip", args, { encoding: "utf8" });
  if (run.status !== 0)
    throw new Error(`ip ${args.join(" ")}: ${run.stderr ?? run.error?.message}`);
  return run.stdout;
}

/** Why no namespaces can be made here; false if they can. */
export function netnsReason(): string | false {
  const name = `azimuth-try-${process.pid}`;
  try {
    ip("netns", "add", name);
    ip("netns", "delete", name);
    return false;
  } catch (error) {
    return `no network namespaces: ${(error as Error).message.trim()}`;
  }
}

/**
 * Runs a test file in a namespace of its own that has only loopback, with these addresses beside the usual
 * ones, and with a resolver of its own at 127.0.0.1. Gives its exit code and what it says.
 */
export async function runAlone(
  t: TestContext,
  file: string,
  addresses: readonly string[],
): Promise<{ readonly code: number | null; readonly text: string }> {
  const namespace = `azimuth-alone-${process.pid}`;
  // `ip netns exec` shows the files of this folder in the place of those in /etc.
  const folder = `/etc/netns/${namespace}`;
  t.after(() => {
    spawnSync("ip", ["netns", "delete", namespace]);
    rmSync(folder, { recursive: true, force: true });
  });
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/resolv.conf`, "nameserver 127.0.0.1\n");
  ip("netns", "add", namespace);
  ip("-n", namespace, "link", "set", "lo", "up");
  for (const one of addresses) ip("-n", namespace, "address", "add", one, "dev", "lo");
  const env = { ...process.env, [ALONE]: "1", NODE_TEST_CONTEXT: undefined };
  const args = ["netns", "exec", namespace, process.execPath, "--test", file];
  const child = spawn("ip", args, { env, stdio: ["ignore", "pipe", "pipe"] });
  t.after(() => child.kill());
  let text = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (part) => {
      text += part;
    });
  }
  const code = await new Promise<number | null>((resolve) => child.on("close", resolve));
  return { code, text };
}

const ALONE = "AZIMUTH_TEST_ALONE";
/** This process was started by `runAlone`. */
export const isAlone = process.env[ALONE] !== undefined;

/** TCP connections that were begun so far in the network namespace of a process. */
export function tcpConnectsOf(pid: number): number {
  const lines = readFileSync(`/proc/${pid}/net/snmp`, "utf8").split("\n");
  const [names, values] = lines.filter((line) => line.startsWith("Tcp:"));
  return Number(values!.split(" ")[names!.split(" ").indexOf("ActiveOpens")]);
}

const CLIENT_HARDWARE = "02:00:00:00:53:02";

/** Without this, XDP passes on the first queries of the client, until Linux has found its hardware address. */
export function addClientAsNeighbour({ server, client, ip }: Net): void {
  for (const address of [client.v4, client.v6]) {
    ip(
      server,
      "neighbour",
      "replace",
      address,
      "lladdr",
      CLIENT_HARDWARE,
      "dev",
      server.interfaceName,
    );
  }
}

let made = 0;

/** Makes both sides, up and with addresses. */
export function createNet(t: { after(end: () => void): void }): Net {
  made += 1;
  const id = `${process.pid}-${made}`;
  const side = (role: string, n: number): Side => ({
    namespace: `azimuth-${role}-${id}`,
    interfaceName: `az${role[0]}${made}`,
    ...{ v4: `192.0.2.${n}`, v6: `2001:db8:53::${n}` },
  });
  const server = side("server", 1);
  const client = side("client", 2);
  t.after(() => {
    for (const { namespace } of [server, client]) spawnSync("ip", ["netns", "delete", namespace]);
  });
  for (const { namespace } of [server, client]) ip("netns", "add", namespace);
  connect(server, client);
  return {
    server,
    client,
    inside: ({ namespace }, ...command) => ["ip", ["netns", "exec", namespace, ...command]],
    ip: ({ namespace }, ...args) => ip("-n", namespace, ...args),
    connect: () => connect(server, client),
  };
}

function connect(server: Side, client: Side): void {
  const link = ["-n", server.namespace, "link", "add", server.interfaceName, "type", "veth"];
  ip(
    ...link,
    "peer",
    "name",
    client.interfaceName,
    "address",
    CLIENT_HARDWARE,
    "netns",
    client.namespace,
  );
  for (const { namespace, interfaceName, v4, v6 } of [server, client]) {
    const at = ["-n", namespace];
    ip(...at, "link", "set", "lo", "up");
    ip(...at, "address", "add", `${v4}/24`, "dev", interfaceName);
    // Without looking for another who has it, which takes a second.
    ip(...at, "address", "add", `${v6}/64`, "dev", interfaceName, "nodad");
    ip(...at, "link", "set", interfaceName, "up");
  }
}
