// SPDX-License-Identifier: Apache-2.0
/** The role `nodes`: each Node with a Pod of the Service is a target, with its external addresses. */
import * as z from "zod";
import { sameValue } from "../../../base/common/same-value.ts";
import { listOf } from "../shapes.ts";
import { joinLocations, type Location, locationOf } from "../targets.ts";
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
    return joinLocations(external?.flatMap(({ address }) => locationOf(address) ?? []) ?? []);
  },
};

/** Passes the mentions of Pods on to `out` as those of their Nodes. */
export function joinNodes(out: Table<Mentions>) {
  const slices = new Map<string, Mentions>();
  const nodes = new Map<string, Location>();
  const update = (key: string): void => {
    const said = slices.get(key);
    if (said === undefined) {
      out.set(key, null);
      return;
    }
    let { warning } = said;
    const mentions = said.mentions.flatMap((one) => {
      const { node = "" } = one.owners;
      const [id, location] = [node.slice(1), nodes.get(node)];
      if (location !== undefined) return { ...one, id, location };
      warning ??= node === "" ? `${one.id} is on no Node` : `Node ${id} has no external address`;
      return [];
    });
    out.set(key, { mentions, ...(warning && { warning }) });
  };
  const setSlice = (key: string, said: Mentions | null): void => {
    setOrDelete(slices, key, said ?? undefined);
    update(key);
  };
  const setNode = (node: string, location: Location | null): void => {
    // Nodes report their status often.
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
