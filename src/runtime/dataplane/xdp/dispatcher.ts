// SPDX-License-Identifier: Apache-2.0
/**
 * Converts XDP links for the addon's functions. The program in a link is a dispatcher, which stays
 * attached and calls the entry of a program array.
 *
 * Other side: native/src/addon/xdp_link.hh, which has the reasons.
 */
import { getSystemErrorName } from "node:util";
import type { NativeAddon, NativeLink } from "../native-addon.ts";
import type { XdpLink } from "../threads.ts";

/**
 * Takes the program out of the links, which stay attached and pass all queries to the sockets. A
 * link for which that fails is left out of the result.
 */
export function emptyLinks(
  links: readonly XdpLink[],
  addon: Pick<NativeAddon, "emptyLink"> | null,
): XdpLink[] {
  if (addon === null) return [];
  return links
    .map((link) => linkFromNative(link, addon.emptyLink(...linkToNative(link))))
    .filter((link) => typeof link !== "string");
}

/** Lists the descriptors of the links, and then those of their arrays. */
export function listLinkDescriptors(links: readonly XdpLink[]): number[] {
  const dispatchers = links.flatMap(({ dispatcher }) => dispatcher ?? []);
  return [...links, ...dispatchers].map(({ descriptor }) => descriptor);
}

export function linkToNative({ descriptor, dispatcher }: XdpLink): NativeLink {
  return [descriptor, dispatcher?.descriptor ?? -1, dispatcher?.id ?? 0];
}

/** `result` is a link or an errno. Returns the link, or the name of the error. */
export function linkFromNative(
  { interfaceIndex, mode }: Pick<XdpLink, "interfaceIndex" | "mode">,
  result: NativeLink | number,
): XdpLink | string {
  if (typeof result === "number") return getSystemErrorName(-result);
  const [descriptor, array, id] = result;
  return { interfaceIndex, mode, descriptor, dispatcher: { descriptor: array, id } };
}
