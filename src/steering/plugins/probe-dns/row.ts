// SPDX-License-Identifier: Apache-2.0
/** The configuration of the probe kind `dns`: the schema and the validation of its key `query`. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { isMetaType, RCODES, typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { rdataToText } from "../../../dns/protocol/rdata.ts";
import { flag, nameField, text } from "../../resource/fields.ts";
import {
  defineKey,
  type ProbeRow,
  type Report,
  type SettingsWith,
} from "../../resource/probe-row.ts";
import { parseEndpointRecord } from "../../resource/records.ts";

const query = deferStrictObject(() => ({
  name: nameField("Name to ask for."),
  type: text({ max: 16, doc: "Record type to ask for." }).default("A"),
  rcodes: z
    .array(z.string().max(16))
    .min(1)
    .max(16)
    .default(["NOERROR"])
    .register(z.globalRegistry, {
      description: "Accepted response codes, such as NOERROR and NXDOMAIN.",
      "x-type": "list of codes",
    }),
  data: z.array(z.string().min(1).max(1024)).max(16).default([]).register(z.globalRegistry, {
    description:
      "Records that the answer must all contain, written as in a zone file but with fully qualified names.",
    "x-type": "list of record data",
  }),
  recurse: flag("Request recursion, which is needed to probe a resolver.").default(true),
  tcp: flag("Ask over TCP. Otherwise TCP is used only after a truncated answer.").default(false),
})).register(z.globalRegistry, {
  description: "DNS only: the query, and the answer that it must get.",
});

export const row = {
  summary: "a DNS query",
  // It has no label, because the form of the console has no fields for a query.
  kinds: { dns: { port: 53, needs: [["query"]] } },
  keys: { query: defineKey(query, decodeQuery) },
} satisfies ProbeRow;

export type DnsSettings = SettingsWith<typeof row.keys>;

/** What a DNS probe asks, and the answer that it accepts. */
export interface DnsQuery {
  /** Absolute, in lower case. */
  readonly name: string;
  /** The mnemonic, such as `A`. `rcodes` has mnemonics too. */
  readonly type: string;
  readonly rcodes: readonly string[];
  /** Records that the answer must all have, as `rdataToText` prints them. */
  readonly data: readonly string[];
  readonly recurse: boolean;
  readonly tcp: boolean;
}

function decodeQuery(fields: z.infer<typeof query>, report: Report): DnsQuery {
  const name = nameToText(lowerName(nameFromText(fields.name)!));
  const rcodes = fields.rcodes.map((text, i) => {
    const code = text.toUpperCase();
    const isKnown = RCODES.some(({ mnemonic }) => mnemonic === code);
    if (!isKnown) report("CONFIG_VALUE", ["query", "rcodes", i], `${text} is not a response code`);
    return code;
  });

  const type = typeNumber(fields.type);
  if (type < 0 || isMetaType(type)) {
    report("CONFIG_VALUE", ["query", "type"], `${fields.type} is not a record type`);
    return fields;
  }

  const data = fields.data.map((text, i) => {
    const rdata = parseEndpointRecord(type, text);
    if (typeof rdata !== "string") return rdataToText(type, rdata);
    report("CONFIG_RECORD", ["query", "data", i], `${typeText(type)} ${text}: ${rdata}`);
    return text;
  });
  return { ...fields, name, type: typeText(type), rcodes, data };
}
