// SPDX-License-Identifier: Apache-2.0
/**
 * Implements the role `nodes` of a Kubernetes source: each Node that runs a Pod of the Service
 * becomes a target, with the Node's external addresses in place of the Pod's.
 */
import * as z from "zod";
import { sameValue } from "../../../base/common/same-value.ts";
import { listOf } from "../shapes.ts";
import { joinLocations, type Location, parseTargetLocation } from "../targets.ts";
import { type Collection, metadataFields } from "./follow.ts";
import { setOrDelete, type Table } from "./merge.ts";
import type { Mentions } from "./objects.ts";

const nodeFields = z.object({
  metadata: metadataFields,
  status: z
    .object({ addresses: listOf(z.object({ type: z.string(), address: z.string() })) })
    .nullish(),
});

export const NODES: Collection<z.infer<typeof nodeFields>, Location> = {
  resource: "nodes",
  group: "",
  hasNamespace: false,
  selectors: {},
  fields: nodeFields,
  keep({ status }) {
    const external = status?.addresses.filter(({ type }) => /^External(?:IP|DNS)$/.test(type));
    return joinLocations(
      external?.flatMap(({ address }) => parseTargetLocation(address) ?? []) ?? [],
    );
  },
};

/**
 * Rewrites each mention of a Pod (objects.ts) to one of its Node, and passes the result on to
 * `out`.
 */
export function joinNodes(out: Table<Mentions>) {
  const slices = new Map<string, Mentions>();
  const nodes = new Map<string, Location>();

  const update = (key: string): void => {
    const slice = slices.get(key);
    if (slice === undefined) {
      out.set(key, null);
      return;
    }

    let { warning } = slice;
    const mentions = slice.mentions.flatMap((mention) => {
      const { node = "" } = mention.owners;
      // The key of a Node is "/name", because it has no namespace.
      const [id, location] = [node.slice(1), nodes.get(node)];
      if (location !== undefined) return { ...mention, id, location };
      warning ??=
        node === "" ? `${mention.id} is on no Node` : `Node ${id} has no external address`;
      return [];
    });
    out.set(key, { mentions, ...(warning && { warning }) });
  };

  const setSlice = (key: string, slice: Mentions | null): void => {
    setOrDelete(slices, key, slice ?? undefined);
    update(key);
  };

  const setNode = (node: string, location: Location | null): void => {
    // Nodes update their status often, mostly with the same addresses.
    if (sameValue(nodes.get(node) ?? null, location)) return;
    setOrDelete(nodes, node, location ?? undefined);
    for (const [key, { mentions }] of slices) {
      if (mentions.some(({ owners }) => owners.node === node)) update(key);
    }
  };

  return {
    slices: { keys: () => slices.keys(), set: setSlice },
    nodes: { keys: () => nodes.keys(), set: setNode },
  };
}
