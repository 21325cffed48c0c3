// SPDX-License-Identifier: Apache-2.0
/**
 * The places where the XDP program may answer, called doors, on the configured interfaces.
 *
 * A machine that forwards, bridges or has containers receives frames on port 53 that are for
 * others. So a door is a listen address on one interface, and the frame must have the hardware
 * address of that interface. Addresses and interfaces that the machine does not have at the moment
 * get no door.
 */
import { existsSync, readFileSync } from "node:fs";
import type { NetworkInterfaceInfo } from "node:os";
import type { BoundAddress } from "../../system/address.ts";
import type { Door } from "./program.ts";

/** What the system says of an interface. */
export interface Interface {
  readonly index: number;
  /** Six octets. */
  readonly hardware: readonly number[];
  /** Octets of a packet. */
  readonly mtu: number;
  /** In the list of the configuration. */
  readonly place: number;
  /** Of a bond: the indexes of its ports. In native mode a frame has the index of its port. */
  readonly members?: readonly number[];
}

export type Addresses = NodeJS.Dict<NetworkInterfaceInfo[]>;

/** What is known of an interface; null if there is none of that name, or no Ethernet. */
export function readInterface(
  name: string,
  place = 0,
  folder = "/sys/class/net",
): Interface | null {
  try {
    const read = (file: string): string => readFileSync(`${folder}/${name}/${file}`, "utf8").trim();
    const hardware = read("address")
      .split(":")
      .map((octet) => Number.parseInt(octet, 16));
    const isEthernet = read("type") === "1" && hardware.length === 6;
    if (!isEthernet) return null;
    const found = { index: Number(read("ifindex")), hardware, mtu: Number(read("mtu")), place };
    if (!existsSync(`${folder}/${name}/bonding`)) return found;
    const ports = read("bonding/slaves").match(/\S+/g) ?? [];
    const members = ports.flatMap((port) => readInterface(port, place, folder)?.index ?? []);
    return { ...found, members };
  } catch {
    return null;
  }
}

const NOWHERE = {
  interfaceIndex: 0,
  port: 0,
  hardware: [0, 0, 0, 0, 0, 0],
  place: 0,
  answerMax: 0,
} as const;
/** Octets of IP and UDP in front of a message. */
const HEADS = { 4: 28, 6: 48 } as const;

/** Places of the program's list, as native/src/xdp_program.cc has them. */
const DOORS_MAX = 16_384;

/**
 * All doors, and the addresses that only this machine may send from, which come first: an address
 * without a door is answered by its socket.
 */
export function doorsOf(
  interfaces: readonly Interface[],
  listen: readonly BoundAddress[],
  addresses: Addresses,
): readonly Door[] {
  const all = Object.values(addresses).flatMap((list) => list ?? []);
  const own = new Map(all.map((one) => [one.address, one.family === "IPv4" ? 4 : 6] as const));
  // Link-local addresses mean nothing without an interface.
  const outside = all
    .filter((one) => !one.internal && !one.address.startsWith("fe80:"))
    .map(({ address }) => address);
  const addressesOf = (host: string): readonly string[] =>
    outside.filter((one) => one === host || host === (own.get(one) === 4 ? "0.0.0.0" : "::"));
  const doors: Door[] = [...own].map(([address, family]) => ({ address, family, ...NOWHERE }));
  for (const { address, netmask, family } of all) {
    if (family !== "IPv4" || netmask === "255.255.255.255") continue;
    doors.push({ address: lastOf(address, netmask), family: 4, ...NOWHERE });
  }
  const entrances = interfaces.flatMap((one) => [
    one,
    ...(one.members ?? [])
      .filter((index) => !interfaces.some((listed) => listed.index === index))
      .map((index) => ({ ...one, index })),
  ]);
  const open = listen
    .flatMap(({ host, port }) => addressesOf(host).map((address) => ({ address, port })))
    .flatMap(({ address, port }) =>
      entrances.map(({ index, hardware, mtu, place }) => {
        const family = own.get(address)!;
        const answerMax = mtu - HEADS[family];
        return { address, family, interfaceIndex: index, port, hardware, place, answerMax };
      }),
    );
  return [...doors, ...open].slice(0, DOORS_MAX);
}

/** The broadcast address of a network. */
function lastOf(address: string, netmask: string): string {
  const mask = netmask.split(".");
  return address
    .split(".")
    .map((octet, i) => Number(octet) | (255 & ~Number(mask[i])))
    .join(".");
}
