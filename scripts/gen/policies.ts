// SPDX-License-Identifier: Apache-2.0
/** The lists of the options of a policy, by what their rows say that they affect. */
import { listPolicyOptions, type PolicyOption } from "../../src/steering/resource/schema/schema-policies.ts";

const LISTS: Readonly<Record<string, (option: PolicyOption) => boolean>> = {
  NAME_OPTIONS: ({ scope }) => scope === "name",
  OUTER_OPTIONS: ({ scope }) => scope !== "pools",
  NEAREST_OPTIONS: ({ needs }) => needs === "nearest",
  INVERSE_OPTIONS: ({ needs }) => needs === "inverse",
  RETIMING_OPTIONS: ({ affects }) => affects.includes("ttls"),
  ALIAS_TTL_OPTIONS: ({ affects }) => affects.includes("aliases"),
  SIGNED_TTL_OPTIONS: ({ affects }) => affects.includes("signing"),
  CROSS_CHECKED_OPTIONS: ({ affects, scope }) => affects.includes("checks") || scope === "name",
};

export function files(): Record<string, string> {
  const options = Object.entries<PolicyOption>(listPolicyOptions());
  const lists = Object.entries(LISTS).map(([name, isListed]) => {
    const keys = options.filter(([, option]) => isListed(option)).map(([key]) => `"${key}"`);
    return `export const ${name} = [${keys.join(", ")}] as const;\n`;
  });
  const head = "// Generated from src/steering/resource/schema/schema-policies.ts by `npm run gen`. Do not edit.\n";
  return { "src/steering/resource/gen/policy-options.ts": head + lists.join("") };
}
