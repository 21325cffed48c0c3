// SPDX-License-Identifier: Apache-2.0
/**
 * The bill of materials, in CycloneDX. `npm sbom --omit dev` would lack Node.js, the data, and the development
 * dependencies that are compiled in. So its whole list is reduced to what the third-party notices credit.
 */
import { CODE, DATA, listShippedPackages } from "../gen/notices.ts";
import { run } from "./run.ts";

interface Component {
  readonly "bom-ref": string;
  readonly name: string;
  readonly version: string;
}

interface Bill {
  readonly metadata: { readonly component: Component };
  readonly components: readonly Component[];
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

export function makeBillOfMaterials() {
  const options = [
    "--sbom-format",
    "cyclonedx",
    "--sbom-type",
    "application",
    "--package-lock-only",
  ];
  const bill: Bill = JSON.parse(run("npm", ["sbom", ...options]));
  const licences = new Map(
    listShippedPackages().map(({ name, version, licence }) => [`${name}@${version}`, licence]),
  );

  // Scanners pass over what npm has marked as a development dependency.
  const libraries = bill.components.flatMap((component) => {
    const expression = licences.get(component["bom-ref"]);
    return expression
      ? { ...component, scope: "required", properties: [], licenses: [{ expression }] }
      : [];
  });

  const { version } = bill.components.find(({ name }) => name === "node")!;
  const others = [...DATA, ...CODE].map((credit) => ({
    type: DATA.includes(credit) ? "data" : "library",
    name: credit.title,
    licenses: [{ license: { name: credit.licence } }],
    ...(credit.title === "Node.js" && {
      version,
      cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
    }),
  }));

  const ownRef = bill.metadata.component["bom-ref"];
  const dependencies = bill.dependencies
    .filter(({ ref }) => ref === ownRef || licences.has(ref))
    .map(({ ref, dependsOn }) => ({
      ref,
      dependsOn: dependsOn.filter((other) => licences.has(other)),
    }));

  // npm gives it the name of the checkout's folder.
  const component = { ...bill.metadata.component, name: ownRef.split("@")[0] };
  return {
    ...bill,
    metadata: { ...bill.metadata, component },
    components: [...libraries, ...others],
    dependencies,
  };
}
