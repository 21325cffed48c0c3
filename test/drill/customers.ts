// SPDX-License-Identifier: Apache-2.0
/**
 * Customers with a policy each, on a map of many regions. From 32 policies and 65,536 policies × regions on,
 * a server shares the rows of policies, and no client may notice that.
 */
import { ask, show } from "./dns.ts";
import { CALM } from "./endpoints.ts";
import { allowedAnswers, CLIENTS, type Config, type Model, POPS } from "./model.ts";
import { forAll, type Objection } from "./patience.ts";

/** With the other policies of a world: below both limits, and above them. */
export const CUSTOMERS = { few: 12, many: 66 };
const REGIONS = 1000;

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** Half of the customers are equal. Which ones depends on `shift`, so that a change parts and joins them. */
function describeCustomer({ customers, ttl }: Config, i: number) {
  const kind = (i + customers!.shift) % 6;
  return {
    ttl: kind === 3 ? 10 + i : ttl,
    /** By the POP that clients are near. */
    pools: { fra: kind === 4 ? "calm" : "www", iad: kind === 5 ? "calm" : "www" },
  };
}

/** What they add to the sections. Their names are in example.org. */
export function writeCustomers(config: Config) {
  if (config.customers === undefined) return { networks: {}, policies: {} };

  const others = range(REGIONS).map((i) => [
    `r${i}`,
    { prefixes: [`10.${100 + (i >> 8)}.${i & 255}.0/24`], location: POPS[i % 2] },
  ]);
  const policies = range(config.customers.count).map((i) => {
    const { ttl, pools } = describeCustomer(config, i);
    const match = { "net/europe": pools.fra, default: pools.iad };
    return [
      `customer${i}`,
      { match, fence: true, ttlSecs: ttl, ttlDegradedSecs: ttl, slowStartSecs: 0 },
    ];
  });
  return { networks: Object.fromEntries(others), policies: Object.fromEntries(policies) };
}

export function servesCustomers(
  model: Model,
  config: Config,
  address: string,
): Promise<Objection> | null {
  if (model.history.every(({ customers }) => customers === undefined)) return null;

  const questions = range(CUSTOMERS.many).flatMap((i) => POPS.map((pop) => ({ i, pop })));
  return forAll(questions, async ({ i, pop }) => {
    const answer = await ask(address, `customer${i}.example.org`, "A", CLIENTS[pop]);
    const what = `${address}: customer${i} near ${pop} is ${show(answer)}`;
    if (i >= (config.customers?.count ?? 0))
      return answer.rcode === "NXDOMAIN" ? null : `${what}, not NXDOMAIN`;

    const { ttl, pools } = describeCustomer(config, i);
    const allowed =
      pools[pop] === "www"
        ? allowedAnswers(model, config, pop, "A")
        : [pop === "fra" ? CALM.ams : CALM.sjc];
    if (!allowed.includes(show(answer))) return `${what}, not ${allowed}`;
    return answer.values.length === 0 || answer.ttl === ttl
      ? null
      : `${what} with the TTL ${answer.ttl}, not ${ttl}`;
  });
}
