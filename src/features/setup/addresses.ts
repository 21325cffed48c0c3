// SPDX-License-Identifier: Apache-2.0
/**
 * Helpers for the addresses of a server that is being set up: they parse addresses, find this
 * machine's own, and check that ports are free.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { acceptsTcp } from "../../runtime/net/accepts-tcp.ts";
import { claimAddresses, findMissingAddressError } from "../../runtime/threads/claim.ts";
import { listenText, type PeerAddress, parseSingleAddress } from "../../state/config/listen.ts";
import type { NodeConfig } from "../../state/config/node.ts";

const CLUSTER_PORT = 5301;
const CONNECT_MS = 5000;

/** Splits `host:port` or `[host]:port`. The port is optional. */
export function splitAddress(
  text: string,
  defaultPort = CLUSTER_PORT,
): { readonly host: string; readonly port: number } {
  const [, host = text, port = defaultPort] = /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(text) ?? [];
  return { host: host.replace(/^\[|\]$/g, ""), port: Number(port) };
}

/**
 * Returns `address:port` in the form that the cluster's list of members uses. Throws if it is not a
 * single IP address that others could connect to.
 */
export function normalizeVoterAddress(text: string, defaultPort = CLUSTER_PORT): string {
  const { host, port } = splitAddress(text, defaultPort);
  const address = parseSingleAddress(`${isIPv6(host) ? `[${host}]` : host}:${port}`);
  if (address === null || address.every || port === 0)
    throw new Error(
      `${text} is not an address that others can reach: give an IP address, such as --address 192.0.2.53`,
    );
  return listenText(address);
}

const toBindAddress = (host: string, port: number) =>
  ({ host, port, family: isIPv6(host) ? 6 : 4 }) as const;

/** Whether this machine has the address. A public address in front of NAT is not its own. */
export const isOwnAddress = async (host: string): Promise<boolean> =>
  (await findMissingAddressError(toBindAddress(host, 0))) === null;

const listInterfaceAddresses = () =>
  Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);

/**
 * Returns the source address of the default route, or else the first external one. Connecting a UDP
 * socket sends no packet.
 */
export async function findDefaultAddress(): Promise<string> {
  const socket = createSocket("udp4");
  try {
    socket.connect(53, "192.0.2.1");
    await once(socket, "connect");
    return socket.address().address;
  } catch {
    const external = listInterfaceAddresses().find(
      ({ internal, scopeid }) => !internal && !scopeid,
    );
    return external?.address ?? "127.0.0.1";
  } finally {
    socket.close();
  }
}

export const hasPort = (text: string): boolean => splitAddress(text, -1).port !== -1;

/** A shell would take the brackets of an IPv6 address for a pattern. */
export const quoteAddress = (text: string): string => (text.includes("[") ? `'${text}'` : text);

export const canConnect = ({ address, port }: PeerAddress): Promise<boolean> =>
  acceptsTcp(address, port, CONNECT_MS);

/** Returns `*:53`, or `*:5300` if this user may not bind port 53. */
export async function chooseListen(): Promise<string> {
  const error = await claimAddresses([toBindAddress("127.0.0.1", 53)], ["UDP"]).catch(
    (failure: Error) => failure.cause,
  );
  return (error as NodeJS.ErrnoException | undefined)?.code === "EACCES" ? "*:5300" : "*:53";
}

/**
 * Throws if the port cannot be bound. The message names `option` as the way to choose another
 * address.
 */
export async function requireFree(option: string, host: string, port: number, isUdp = false) {
  await claimAddresses([toBindAddress(host, port)], isUdp ? ["UDP", "TCP"] : ["TCP"]).catch(
    (error: Error) => {
      throw new Error(`${error.message}. Choose another address with ${option}`);
    },
  );
}

/**
 * Throws unless all DNS and API ports of the configuration are free. It is for a server that does
 * not run yet.
 */
export async function requirePorts({ listen, api }: NodeConfig): Promise<void> {
  const listHosts = ({ every, family, address }: NodeConfig["listen"][number]): string[] =>
    every
      ? listInterfaceAddresses().flatMap((candidate) =>
          candidate.family === `IPv${family}` && !candidate.scopeid ? candidate.address : [],
        )
      : [address];

  for (const listener of listen)
    for (const host of listHosts(listener))
      await requireFree("--listen", host, listener.port, true);
  if (api) for (const host of listHosts(api)) await requireFree("--api", host, api.port);
}
