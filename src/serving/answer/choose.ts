// SPDX-License-Identifier: Apache-2.0
/**
 * The pickers: algorithms that select n working endpoints from the groups of a plan, in the order
 * of the answer. They are rendezvous hashing, weighted round robin (wrr), random, independent and
 * all. pick.ts has already put the groups that serve the client into `k.groups`. A member is one
 * endpoint of a group. `gather` lists the candidates in `k.members` and `k.weight`, and `count` is
 * their number. To take a member is to add its endpoint to `k.picked`.
 *
 * The set of pickers is fixed, because each needs a twin in C++ that gives the same octets. So they
 * use integers only, get the random number and the cursor as arguments, and share a table of
 * logarithms.
 *
 * Here the endpoints are compared one by one. In larger groups they are drawn at random instead
 * (draw.ts), so that the cost of a pick does not grow with the number of endpoints.
 *
 * Invariants
 *   R1  Rendezvous: the endpoint with the least −log2(U) / weight wins, U drawn by a hash of
 *       (client key, endpoint). A weight change of δ moves about δ of the clients, and only between
 *       the endpoints concerned.
 *   R2  Wrr: step n picks at the point n × golden ratio, modulo 1 (a Weyl sequence). In any N
 *       successive picks each endpoint gets its exact share, within a small constant. The only
 *       state is one counter.
 *   R3  Products stay below 2^53, so doubles and u64 agree: costs are below 2^29, weights below
 *       2^21, weights of groups below 2^24, sums of weights below 2^30.
 *   R4  Hashes pass between functions as signed words: an unsigned one beyond 2^31 would be boxed,
 *       and the hot path allocates nothing.
 *   R5  A bundle is a few members of a group whose combinations are signed in advance
 *       (src/steering/rules/bundles.ts). A bundled answer has members of one bundle only. Its first
 *       endpoint is the one that `answers: 1` would give.
 *
 * Thaler and Ravishankar 1998 (rendezvous); Mosko et al. and Schindelhauer 2005 (weighted form).
 * Twin: native/src/kernel/choose.cc.
 */
import { mixHash } from "../../base/common/hash.ts";
import {
  PICKER_ALL,
  PICKER_INDEPENDENT,
  PICKER_RANDOM,
  PICKER_RENDEZVOUS,
  PICKER_WRR,
} from "../../base/layout/gen/enums.ts";
import { ANSWERS_MAX, CHOICES_MANY } from "../../base/layout/limits.ts";
import { draw, isDrawn, pickGroup } from "./draw.ts";
import { costAt, GOLDEN, gather, gatherBundle, nextStep, takeMember } from "./members.ts";
import type { Client, Kernel } from "./scratch.ts";

/**
 * The hash that keeps a client on the same endpoints: its address cut to `bits`, mixed with the
 * policy's seed. It is a signed word, to avoid boxing (R4).
 */
export function clientKey(client: Client, bits: number, seed: number): number {
  // `high` and `low` are the first and second 32 bits of the address. Keep the first `bits` bits.
  const high = bits >= 32 ? client.high : bits === 0 ? 0 : client.high & (-1 << (32 - bits));
  const low = bits >= 64 ? client.low : bits <= 32 ? 0 : client.low & (-1 << (64 - bits));
  // One call for both words: a rare call is not inlined, and its unsigned result is boxed.
  let key = seed;
  for (let word = 0; word < (client.family === 4 ? 1 : 2); word += 1) {
    // The constant is "v6" in ASCII, a salt for the second word.
    key = mixHash(key ^ (word === 0 ? high : low ^ 0x76360000)) | 0;
  }
  return key;
}

/**
 * Picks `answers` endpoints of the groups in `k.groups` into `k.picked`, and sets `picked.choices`
 * to the number of candidates. `endpoints` is the table offset of the endpoint array. `key` is the
 * client's hash for rendezvous, and otherwise the packet's random number. Large groups are first
 * reduced to one, and the endpoints are drawn from it. If that one is small, or all were, the
 * members are compared.
 */
export function choose(
  k: Kernel,
  picker: number,
  answers: number,
  endpoints: number,
  key: number,
): void {
  const { picked } = k;
  const ignoresAnswerCount = picker === PICKER_ALL || picker === PICKER_INDEPENDENT;
  const wanted = ignoresAnswerCount ? ANSWERS_MAX : Math.min(answers, ANSWERS_MAX);
  picked.count = 0;

  const isLarge = isDrawn(k, picker);
  if (isLarge) {
    // Assume many candidates: the ECS scope must not depend on the health of thousands of
    // endpoints.
    picked.choices = CHOICES_MANY;
    if (picked.groups > 1) pickGroup(k, key);
    // Ask again, because the one group that is left may be small.
    if (isDrawn(k, picker)) {
      // The last argument is `admitsDown`: the second call also admits members that are down.
      draw(k, picker, wanted, endpoints, key, 0);
      if (picked.count === 0) draw(k, picker, wanted, endpoints, key, 1);
      return;
    }
  }

  // A group is updated before its plan, so the plan may still name a group whose last member was
  // just forced down. Then the second call lists the members that are down too (`dead` is 1).
  let count = gather(k, 0);
  if (count === 0) count = gather(k, 1);
  if (!isLarge) picked.choices = count;

  // The last case serves `random`, and also `all` if there are more members than an answer holds.
  if (count === 1) takeMember(k, endpoints, k.members[0]!);
  else if (picker === PICKER_RENDEZVOUS) rendezvous(k, wanted, count, endpoints, key);
  else if (picker === PICKER_WRR) {
    byShare(k, wanted, count, endpoints, Math.imul(nextStep(k), GOLDEN));
  } else if (count <= ANSWERS_MAX && picker === PICKER_ALL) takeAll(k, count, endpoints);
  else if (picker === PICKER_INDEPENDENT) independent(k, count, endpoints, key);
  else byShare(k, wanted, count, endpoints, key);
}

/**
 * Like `choose`, but all endpoints come from one bundle, a set whose answers are signed in advance
 * (R5).
 */
export function chooseBundled(
  k: Kernel,
  picker: number,
  answers: number,
  endpoints: number,
  key: number,
): void {
  const { picked } = k;
  const ignoresAnswerCount = picker === PICKER_ALL || picker === PICKER_INDEPENDENT;
  // Pick one endpoint as usual. Its bundle supplies the others.
  choose(k, ignoresAnswerCount ? PICKER_RANDOM : picker, 1, endpoints, key);
  if (picked.count === 0) return;

  // `all` and `independent` choose among the whole bundle, so their list includes the endpoint just
  // picked (1). The other pickers keep that endpoint, and list only the rest (0).
  const count = gatherBundle(k, ignoresAnswerCount ? 1 : 0);
  if (count === 0) return;
  if (ignoresAnswerCount) {
    // These two pickers have no first endpoint. The pick above has only selected the bundle.
    picked.count = 0;
    if (picker === PICKER_ALL) takeAll(k, count, endpoints);
    else independent(k, count, endpoints, key);
  } else if (answers > 1) {
    if (picker === PICKER_RENDEZVOUS) rendezvous(k, answers - 1, count, endpoints, key);
    // Do not advance wrr again, so that the first endpoints keep their exact shares.
    else byShare(k, answers - 1, count, endpoints, mixHash(key ^ GOLDEN) | 0);
  }
}

function takeAll(k: Kernel, count: number, endpoints: number): void {
  for (let i = 0; i < count; i += 1) takeMember(k, endpoints, k.members[i]!);
}

/** Takes the `answers` members with the lowest cost per weight, best first (R1). */
function rendezvous(
  k: Kernel,
  answers: number,
  count: number,
  endpoints: number,
  key: number,
): void {
  const { members, weight, cost } = k;
  let best = 0;
  for (let i = 0; i < count; i += 1) {
    cost[i] = costAt(k, members[i]!, key);
    // cost[i] / weight[i] < cost[best] / weight[best], without a division.
    if (cost[i]! * weight[best]! < cost[best]! * weight[i]!) best = i;
  }
  takeMember(k, endpoints, members[best]!);

  // Each further round takes the best of the rest. Weight 0 marks a member as taken.
  for (let n = 1; n < answers && n < count; n += 1) {
    weight[best] = 0;
    best = -1;
    for (let i = 0; i < count; i += 1) {
      if (weight[i] === 0) continue;
      if (best < 0 || cost[i]! * weight[best]! < cost[best]! * weight[i]!) best = i;
    }
    takeMember(k, endpoints, members[best]!);
  }
}

/**
 * Takes each member independently with probability weight / greatest weight, so the heaviest is
 * always taken. If there are more members than an answer holds, the scan starts at a random one, so
 * that position gives no advantage.
 */
function independent(k: Kernel, count: number, endpoints: number, key: number): void {
  const { weight, picked } = k;
  let heaviest = 1;
  for (let i = 0; i < count; i += 1) if (weight[i]! > heaviest) heaviest = weight[i]!;

  const first = count <= ANSWERS_MAX ? 0 : (mixHash(key) >>> 8) % count;
  for (let n = 0; n < count && picked.count < ANSWERS_MAX; n += 1) {
    const i = first + n < count ? first + n : first + n - count;
    // `chance` is uniform in [0, 2^16).
    const chance = mixHash(key ^ Math.imul(i + 1, GOLDEN | 0)) >>> 16;
    if (chance * heaviest < weight[i]! * 0x10000) takeMember(k, endpoints, k.members[i]!);
  }
}

/**
 * Takes members in proportion to their weights, without replacement. `point`, in [0, 2^32), selects
 * the first.
 */
function byShare(
  k: Kernel,
  answers: number,
  count: number,
  endpoints: number,
  point: number,
): void {
  const { weight } = k;
  let next = point;
  for (let n = 0; n < answers && n < count; n += 1) {
    let sum = 0;
    for (let i = 0; i < count; i += 1) sum += weight[i]!;
    // The product of 23 random bits and 30 bits of weight is exact in a double (R3).
    let remainder = Math.floor(((next >>> 9) * sum) / 0x800000);
    let chosen = 0;
    // Lay the weights end to end, and find the one in which `remainder` falls. It is below their
    // sum, so the loop ends.
    while (remainder >= weight[chosen]!) {
      remainder -= weight[chosen]!;
      chosen += 1;
    }

    takeMember(k, endpoints, k.members[chosen]!);
    weight[chosen] = 0;
    next = mixHash(next ^ GOLDEN) | 0;
  }
}
