// SPDX-License-Identifier: Apache-2.0
/** The lists of src/features/gen: for each part, the features of the registry that have it. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type FeaturePart, featureParts, features, lateFeatures } from "../../src/features/index.ts";

const FOLDER = join(import.meta.dirname, "../../src/features");

export function files(): Record<string, string> {
  return Object.fromEntries(
    featureParts.map((part) => [`src/features/gen/${part}.ts`, listText(part)]),
  );
}

/** Reads the text and does not import it: the file may need a list that is not written yet. */
function hasPart(feature: string, part: FeaturePart): boolean {
  const file = join(FOLDER, feature, `${part}.ts`);
  if (!existsSync(file)) return false;
  if (new RegExp(`^export const ${part}\\b`, "m").test(readFileSync(file, "utf8"))) return true;
  throw new Error(`src/features/${feature}/${part}.ts must have \`export const ${part}\``);
}

function listText(part: FeaturePart): string {
  const found = features.filter((feature) => hasPart(feature, part));
  const nameOf = (feature: string): string => `${feature.replaceAll("-", "_")}_${part}`;
  const isLate = (feature: string): boolean => part === "service" && feature in lateFeatures;
  const lateEntry = (feature: string): string =>
    `{ name: "${feature}", isNeeded: lateFeatures["${feature}"], load: async () => (await import("../${feature}/service.ts")).service }`;
  return [
    "// Generated from src/features/index.ts by `npm run gen`. Do not edit.",
    ...(found.some(isLate) ? ['import { lateFeatures } from "../index.ts";'] : []),
    ...found
      .filter((one) => !isLate(one))
      .map((one) => `import { ${part} as ${nameOf(one)} } from "../${one}/${part}.ts";`),
    "",
    `export const ${part === "service" ? "services" : part} = [`,
    ...found.map((one) => `  ${isLate(one) ? lateEntry(one) : nameOf(one)},`),
    "] as const;",
    "",
  ].join("\n");
}
