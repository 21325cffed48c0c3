// SPDX-License-Identifier: Apache-2.0
/** Where a new server listens, and whether it can. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { acceptsTcp } from "../../runtime/net/accepts-tcp.ts";
import { claimAddresses, whyMissing } from "../../runtime/threads/claim.ts";
import { lastAddress, listenText, type PeerAddress } from "../../state/config/listen.ts";
import type { NodeConfig } from "../../state/config/node.ts";

const CLUSTER_PORT = 5301;
const CONNECT_MS = 5000;

export function splitAddress(
  text: string,
  usualPort = CLUSTER_PORT,
): { readonly host: string; readonly port: number } {
  const [, host = text, port = usualPort] = /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(text) ?? [];
  return { host: host.replace(/^\[|\]$/g, ""), port: Number(port) };
}

/** As the roster has it. Throws if others could not connect to it. */
export function voterAddress(text: string, usualPort = CLUSTER_PORT): string {
  const { host, port } = splitAddress(text, usualPort);
  const address = lastAddress(`${isIPv6(host) ? `[${host}]` : host}:${port}`);
  if (address === null || address.every || port === 0)
    throw new Error(
      `${text} is not an address that others can reach: give an IP address, such as --address 192.0.2.53`,
    );
  return listenText(address);
}

const placeOf = (host: string, port: number) =>
  ({ host, port, family: isIPv6(host) ? 6 : 4 }) as const;

/** False behind NAT. */
export const isOwnAddress = async (host: string): Promise<boolean> =>
  (await whyMissing(placeOf(host, 0))) === null;

const ownAddresses = () => Object.values(networkInterfaces()).flatMap((all) => all ?? []);

/** That of the default route, or else the first one. To connect a UDP socket sends nothing. */
export async function usualAddress(): Promise<string> {
  const socket = createSocket("udp4");
  try {
    socket.connect(53, "192.0.2.1");
    await once(socket, "connect");
    return socket.address().address;
  } catch {
    const own = ownAddresses().find(({ internal, scopeid }) => !internal && !scopeid);
    return own?.address ?? "127.0.0.1";
  } finally {
    socket.close();
  }
}

export const hasPort = (text: string): boolean => splitAddress(text, -1).port !== -1;

/** A shell would take the brackets of an IPv6 address for a pattern. */
export const quoteAddress = (text: string): string => (text.includes("[") ? `'${text}'` : text);

export const canConnect = ({ address, port }: PeerAddress): Promise<boolean> =>
  acceptsTcp(address, port, CONNECT_MS);

export async function chooseListen(): Promise<string> {
  const error = await claimAddresses([placeOf("127.0.0.1", 53)], ["UDP"]).catch(
    (one: Error) => one.cause,
  );
  return (error as NodeJS.ErrnoException | undefined)?.code === "EACCES" ? "*:5300" : "*:53";
}

/** Throws with the option that names another address. */
export async function requireFree(option: string, host: string, port: number, isUdp = false) {
  await claimAddresses([placeOf(host, port)], isUdp ? ["UDP", "TCP"] : ["TCP"]).catch(
    (error: Error) => {
      throw new Error(`${error.message}. Choose another address with ${option}`);
    },
  );
}

/** For a server that does not run yet. */
export async function requirePorts({ listen, api }: NodeConfig): Promise<void> {
  const hosts = ({ every, family, address }: NodeConfig["listen"][number]): string[] =>
    every
      ? ownAddresses().flatMap((one) =>
          one.family === `IPv${family}` && !one.scopeid ? one.address : [],
        )
      : [address];
  for (const one of listen)
    for (const host of hosts(one)) await requireFree("--listen", host, one.port, true);
  if (api) for (const host of hosts(api)) await requireFree("--api", host, api.port);
}
