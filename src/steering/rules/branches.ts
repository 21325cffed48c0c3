// SPDX-License-Identifier: Apache-2.0
/**
 * The structures of the branches of a policy with shares (src/steering/resource/shares.ts).
 *
 * The line of a branch is that of its parent, with the first step with shares replaced by one of its
 * entries. The other entries are not in it. So a full branch passes clients on to the later steps of
 * the list, and never to a neighbour that was meant to have a small share.
 */
import { branchId, isBranch } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import {
  isFork,
  type Line,
  lineOfSteps,
  mapSections,
  type PolicyStructure,
  sectionsIn,
} from "./lines.ts";

/** The structure with those of its branches; `branches` are these, and theirs. */
export function branchOut(
  root: PolicyStructure,
  branches: readonly Policy[] | undefined,
): PolicyStructure {
  if (branches === undefined) return root;
  const named = [root.policy, ...(root.named ?? [])];
  const grow = (parent: PolicyStructure): PolicyStructure => {
    const start = branchId(parent.policy.id, "");
    const own = branches.flatMap((policy): [string, PolicyStructure][] => {
      const entry = policy.id.slice(start.length);
      if (!policy.id.startsWith(start) || isBranch(entry)) return [];
      const lines = parent.lines.map((line) => lineOfBranch(line, entry, root.policy));
      return [[policy.id, grow({ ...root, policy, named, lines })]];
    });
    return own.length === 0 ? parent : { ...parent, branches: new Map(own) };
  };
  return grow(root);
}

/** A structure, followed by those of its branches and of theirs. */
export function withItsBranches(structure: PolicyStructure): readonly PolicyStructure[] {
  return [structure, ...[...(structure.branches?.values() ?? [])].flatMap(withItsBranches)];
}

/** An empty line if the first shares of this one do not name `entry`. */
function lineOfBranch(line: Line, entry: string, by: Policy): Line {
  const { location, steps = [], others, beside = [] } = line;
  const at = steps.findIndex(isFork);
  const branches = steps.find(isFork)?.branches ?? [];
  const branch = branches.find((one) => one.entry === entry);
  if (branch === undefined) return lineOfSteps(location, [], []);
  const own = mapSections(steps.toSpliced(at, 1, ...branch.steps), (one) => ({ by, ...one }));
  const last = others.map((one) => ({ by, ...one }));
  // Behind an earlier step, the shares are no concern of clients while that step serves.
  const neighbours = at > 0 ? [] : branches.filter((one) => one !== branch && one.weight > 0);
  const wholes = neighbours.flatMap((one) => sectionsIn(one.steps)[0]?.whole ?? []);
  return { ...lineOfSteps(location, own, last), beside: [...beside, ...wholes] };
}
