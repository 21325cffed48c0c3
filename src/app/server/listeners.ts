// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which addresses are served, at the start and while addresses come and go.
 *
 * There is one socket per address, because an answer must leave from the address that was asked
 * (RFC 2181 §4.1). So `*:53` stands for the addresses that the machine has now, and the list is made
 * again every few seconds.
 *
 * Invariants
 *   A1  Only addresses that can be bound are listed, so a thread can always be restarted.
 *   A2  What is left out has a reason in `missing`, and is tried again. So is TLS, if its certificate
 *       cannot be read.
 *   A3  A start fails if another program uses a configured address: that is more often a second
 *       server of the same zones than a mistake. The first start also fails if a configured
 *       address or the certificate is missing (src/reconciler/reload/first-start.ts).
 */

import { type BoundAddress, hasInterface, type ListenAddress } from "../../base/system/address.ts";
import { reservePorts } from "../../runtime/dataplane/reserve.ts";
import type { StreamSettings } from "../../runtime/dataplane/threads.ts";
import { claimAddresses, refuseAddress, whyMissing } from "../../runtime/threads/claim.ts";
import { listenText } from "../../state/config/listen.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { type MachineAddress, machineAddresses } from "./machine-addresses.ts";
import type { Wanted } from "./threads/readers.ts";
import type { Inheritance } from "./upgrade/inheritance.ts";

/** DNS over UDP and TCP, over TLS, over HTTPS, and behind balancers. */
const ROLES = ["udp", "tls", "https", "proxy"] as const;
type Role = (typeof ROLES)[number];
type Configured = NodeConfig["listen"][number];

export interface Listeners {
  /** Those of `udp` are for TCP too, and are never empty. */
  addresses(): Wanted;
  /** For a stream thread that starts now. */
  streams(): StreamSettings;
  /** What is not served and why, for people. */
  missing(): readonly string[];
  /** Configured addresses that are passed over silently, because the machine lacks their family. */
  readonly absent: readonly string[];
  /** Records the ports that the system chose for the addresses of a role, in their order. */
  usePorts(role: Role, bound: readonly BoundAddress[]): void;
  /** Reads the addresses of the machine again. Rejects if no descriptor is free. */
  update(): Promise<void>;
}

export interface ListenerOptions {
  readonly node: Pick<NodeConfig, "listen" | "tls" | "proxy">;
  /** The server has never run, here or on the machine of its backup. */
  readonly isFirst: boolean;
  readonly inheritance: Pick<Inheritance, "unbound" | "isRelief"> | null;
}

/** One address of one entry of the configuration. */
interface Candidate {
  readonly key: string;
  readonly role: Role;
  readonly address: ListenAddress;
  readonly isWildcard: boolean;
  readonly isActive: boolean;
}

/** Rejects with words for people if the start has to fail (A3). */
export async function openListeners(options: ListenerOptions): Promise<Listeners> {
  const { node, isFirst } = options;
  const tlsProblem = await createTlsCheck(node);
  let noTls = tlsProblem();
  if (noTls !== null && isFirst) throw new Error(`the certificate cannot be used: ${noTls}`);
  /** The port of each candidate that was ever served. Threads keep its sockets. */
  const ports = new Map<string, number>();
  let served: readonly Candidate[] = [];
  let refusals: readonly Error[] = [];
  const listOf = (role: Role, all = served): readonly ListenAddress[] =>
    all
      .filter((one) => one.role === role)
      .map((one) => ({ ...one.address, port: ports.get(one.key)! }));
  const check = async (machine: readonly MachineAddress[], isStart: boolean): Promise<void> => {
    const [next, errors]: [Candidate[], Error[]] = [[], []];
    for (const one of candidatesOf(node, machine, noTls === null)) {
      try {
        if (!one.isActive) await requireAddress(one);
        if (!ports.has(one.key)) ports.set(one.key, await claim(one, isStart, options));
        next.push(one);
      } catch (error) {
        if (isStart && endsStart(one, error as Error, options)) throw error;
        errors.push(error as Error);
      }
    }
    refusals = errors;
    // A thread needs a socket. Without any address it fails, and is started again.
    if (next.some(({ role }) => role === "udp")) served = next;
  };
  const machine = machineAddresses();
  await check(machine, true);
  if (served.length === 0) throw refusals[0] ?? noAddress(node);
  return {
    addresses: () => ({
      udp: listOf("udp"),
      tls: listOf("tls"),
      https: listOf("https"),
      proxy: listOf("proxy"),
    }),
    streams() {
      // The files may have been damaged since the other threads read them.
      noTls ??= tlsProblem();
      const secure = noTls === null ? served : [];
      return streamsOf(node, listOf("tls", secure), listOf("https", secure), listOf("proxy"));
    },
    missing: () => [
      ...refusals.map(({ message }) => message),
      ...(noTls === null ? [] : [`TLS and HTTPS are not served: ${noTls}`]),
    ],
    absent: absentOf(node, machine),
    usePorts(role, bound) {
      for (const [i, { key }] of served.filter((one) => one.role === role).entries()) {
        if (bound[i] !== undefined) ports.set(key, bound[i].port);
      }
    },
    async update() {
      if (noTls !== null) noTls = tlsProblem();
      await check(machineAddresses(), false);
    },
  };
}

function streamsOf(
  node: ListenerOptions["node"],
  listenTls: readonly ListenAddress[],
  listenHttps: readonly ListenAddress[],
  listenProxy: readonly ListenAddress[],
): StreamSettings {
  const { files, httpsPath } = node.tls;
  const tls = listenTls.length + listenHttps.length === 0 ? null : files;
  return { tls, listenTls, listenHttps, httpsPath, listenProxy, proxyAllow: node.proxy.allow };
}

/** Gives a function that says why the certificate cannot be used; null if it can, or is not needed. */
async function createTlsCheck({ tls }: ListenerOptions["node"]): Promise<() => string | null> {
  const { files } = tls;
  if (files === null || tls.listen.length + tls.listenHttps.length === 0) return () => null;
  const { loadTls } = await import("../../runtime/net/tls-files.ts");
  return () => {
    const loaded = loadTls(files);
    return typeof loaded === "string" ? loaded : null;
  };
}

function configuredOf({
  listen,
  tls,
  proxy,
}: ListenerOptions["node"]): Record<Role, readonly Configured[]> {
  return { udp: listen, tls: tls.listen, https: tls.listenHttps, proxy: proxy.listen };
}

function candidatesOf(
  node: ListenerOptions["node"],
  machine: readonly MachineAddress[],
  hasTls: boolean,
): readonly Candidate[] {
  const configured = configuredOf(node);
  const active = new Set(machine.filter((one) => one.isActive).map(({ host }) => host));
  // Link-local addresses are left out: they mean nothing without an interface.
  const global = machine.filter(({ host }) => !host.startsWith("fe80:"));
  const hostsOf = (entry: Configured): readonly string[] => {
    if (!entry.every) return isAbsent(entry, machine) ? [] : [entry.address];
    return global.filter(({ family }) => family === entry.family).map(({ host }) => host);
  };
  const roles = ROLES.filter((role) => hasTls || role === "udp" || role === "proxy");
  const all = roles.flatMap((role) =>
    configured[role].flatMap((entry, i) =>
      hostsOf(entry).map((host) => ({
        // The system gives each of several zero ports another one.
        key: `${role} ${host} ${entry.port === 0 ? `entry ${i}` : entry.port}`,
        role,
        address: {
          host,
          port: entry.port,
          family: entry.family,
          ...(entry.isProxied && { isProxied: entry.isProxied }),
        },
        isWildcard: entry.every,
        isActive: active.has(host),
      })),
    ),
  );

  // UDP threads report their ports in this order, and bind addresses with an interface last.
  const rank = ({ address }: Candidate): number => Number(hasInterface(address));
  return [...new Map(all.map((one) => [one.key, one])).values()].sort((a, b) => rank(a) - rank(b));
}

const transportsOf = (role: Role) =>
  role === "tls" || role === "https" ? (["TCP"] as const) : (["UDP", "TCP"] as const);

async function requireAddress({ address, role }: Candidate): Promise<void> {
  const error = await whyMissing(address);
  if (error !== null) refuseAddress(address, transportsOf(role)[0], error);
}

/** Makes sure that no other process listens there, and gives the port; 0 if the start chooses it. */
async function claim(
  { address, role }: Candidate,
  isStart: boolean,
  { inheritance }: ListenerOptions,
): Promise<number> {
  const free = isStart ? (inheritance?.unbound(role, [address]) ?? [address]) : [address];
  await claimAddresses(free, transportsOf(role));
  if (isStart || address.port !== 0) return address.port;
  const { addresses, releaseUdp, releaseTcp } = await reservePorts([address]);
  releaseUdp();
  releaseTcp();
  return addresses[0]!.port;
}

/** A3. Bridges without a carrier often have a resolver of their own, which must not prevent a start. */
function endsStart(
  { isWildcard, isActive }: Candidate,
  { cause }: Error,
  { isFirst, inheritance }: ListenerOptions,
): boolean {
  const isMissing = (cause as NodeJS.ErrnoException).code === "EADDRNOTAVAIL";
  if (isWildcard) return !isMissing && isActive && !inheritance?.isRelief;
  return !isMissing || isFirst;
}

function noAddress({ listen }: ListenerOptions["node"]): Error {
  const texts = listen.map(listenText).join(", ");
  return new Error(`cannot listen: this machine has none of the addresses ${texts}`);
}

function absentOf(
  node: ListenerOptions["node"],
  machine: readonly MachineAddress[],
): readonly string[] {
  const all = Object.values(configuredOf(node)).flat();
  return all.filter((one) => !one.every && isAbsent(one, machine)).map(listenText);
}

/**
 * Whether a machine cannot have an address because it lacks the whole family, or the loopback
 * interface does. Any other address that is not there may be a mistake.
 */
export function isAbsent(
  { address, family }: Pick<Configured, "address" | "family">,
  machine: readonly Pick<MachineAddress, "host" | "family">[],
): boolean {
  if (machine.length === 0) return false;
  if (address === "::1") return !machine.some(({ host }) => host === address);
  return !machine.some((one) => one.family === family);
}
