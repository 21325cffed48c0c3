// SPDX-License-Identifier: Apache-2.0
/** Files of a BIND with views, and the answers of their import without a server. */
import assert from "node:assert/strict";
import { addressFromText } from "../../../src/base/common/address.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import type { Message } from "../../../src/dns/protocol/message.ts";
import { recordToText } from "../../../src/dns/protocol/text.ts";
import { compileAll } from "../../../src/reconciler/offline/compiled.ts";
import { createIsolatedKernel } from "../../../src/reconciler/service-host/explainer.ts";
import { explain } from "../../../src/serving/answer/explain.ts";
import { currentRoot } from "../../../src/serving/table/publish.ts";
import type { Site } from "../daemon.ts";
import { parse } from "../daemon-client.ts";
import { maxmindPlace } from "../steering/mmdb-files.ts";
import { writeMmdb } from "../steering/mmdb-writer.ts";

/** This database has Cyprus in Asia, and Azimuth has it in Europe. */
export const PLACES: Readonly<Record<string, string>> = {
  "11.0.0.0/16": "EU/DE/BE/Berlin",
  "11.1.0.0/16": "EU/DE/BY/Munich",
  "11.2.0.0/16": "EU/FR/IDF/Paris",
  "12.0.0.0/16": "NA/US/TX/Dallas",
  "12.1.0.0/16": "NA/US/CA/San Jose",
  "13.0.0.0/16": "AS/CY",
  "13.1.0.0/16": "AS/SG//Singapore",
  "13.2.0.0/16": "EU",
  "2a00:100::/32": "EU/DE/BE/Berlin",
  "2600:100::/32": "NA/US/TX/Dallas",
};

/** Into the folder of the site. */
export function writeDatabase(site: Site): void {
  const networks = Object.entries(PLACES).map(([prefix, path]) => ({
    prefix,
    data: maxmindPlace(path, 0, 0),
  }));
  site.write("GeoLite2-City.mmdb", writeMmdb({ databaseType: "GeoLite2-City", networks }));
}

export const ZONE_HEAD =
  "$TTL 60\n@ SOA ns1 mail 1 7200 1800 1209600 60\n@ NS ns1\nns1 A 192.0.2.53\n";

/** Writes the view's version of example.org, and gives its statement. */
export function writeView(site: Site, name: string, clients: string, records: string, more = "") {
  site.write(`${name}.zone`, `${ZONE_HEAD}${records}\n`);
  const zone = `zone example.org { type primary; file "${name}.zone"; };`;
  return `view ${name} { match-clients { ${clients} }; ${more} ${zone} };\n`;
}

/** The code, and the sorted records of the answer section. */
export function describeReply({ rcode, answers }: Message): string {
  const records = answers.map((record) => recordToText(record).replaceAll(/\s+/g, " "));
  return [rcode, ...records.sort()].join(", ");
}

/** Gives the reply that a resolver at `source` gets from the configuration. */
export function createAsker(config: string) {
  const { compiled, faults } = compileAll(config, { allUp: true });
  assert.ok(compiled, JSON.stringify(faults));
  const kernel = createIsolatedKernel(compiled.memory, compiled.loaded.node.udpPayloadSizeMax);
  kernel.root = currentRoot(compiled.memory.control);
  return (source: string, name: string, type = "A", ecs?: string): Message => {
    const query = composeQuery({ name, type, ...(ecs && { ecs }) });
    return parse(explain(kernel, query, addressFromText(source)!, "tcp").reply);
  };
}
