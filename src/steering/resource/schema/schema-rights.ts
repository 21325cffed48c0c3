// SPDX-License-Identifier: Apache-2.0
/** The schema of `rights`, which tokens, client certificates and TSIG keys share. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { isMetaType, RR_TYPES, Type, typeNumber } from "../../../dns/protocol/iana.ts";
import { flag, pushFieldIssue } from "../fields.ts";
import { parseNamePattern } from "../name-pattern.ts";
import { suggestionText } from "../suggest.ts";

const patternField = z.string().check((context) => {
  const pattern = parseNamePattern(context.value);
  if (typeof pattern === "string") pushFieldIssue(context, "CONFIG_NAME", pattern);
});

export const patternList = (doc: string) =>
  z
    .array(patternField)
    .min(1)
    .register(z.globalRegistry, { description: doc, "x-type": "list of name patterns" });

const typeField = z.string().check((context) => {
  const type = typeNumber(context.value);
  if (type === Type.ANY || (type > 0 && !isMetaType(type))) return;

  const known = RR_TYPES.map(({ mnemonic }) => mnemonic);
  const suggestion = type < 0 ? suggestionText(context.value.toUpperCase(), known) : "";
  pushFieldIssue(context, "CONFIG_VALUE", `not a record type${suggestion}`);
});

const typeList = (doc: string) =>
  z
    .array(typeField)
    .min(1)
    .register(z.globalRegistry, { description: doc, "x-type": "list of record types" });

const ruleFields = deferStrictObject(() => ({
  zones: patternList(
    "Zones that the rule matches. The label `*` stands for one label, and `**` for any number.",
  ),
  names: patternList(
    "Names that the rule matches, with the same wildcards; all if not given. A name is relative, absolute (with a final dot, or ending in the zone's name), or @ for the apex.",
  ).optional(),
  types: typeList("Record types that the rule matches; all if not given.").optional(),
  exceptTypes: typeList(
    "Record types that the rule does not match. Later rules decide on them.",
  ).optional(),
  deny: flag("Refuse what the rule matches.").optional(),
  manage: flag(
    "Also allow creating and deleting these zones, and changing their settings.",
  ).optional(),
}))
  .check(({ value, issues }) => {
    const { names, types = [], exceptTypes = [], deny, manage } = value;
    const refuse = (field: string, message: string): void => {
      const params = { fault: "CONFIG_VALUE" };
      issues.push({ code: "custom", input: value, path: [field], message, params });
    };

    if (manage && (deny || names !== undefined || types.length + exceptTypes.length > 0)) {
      refuse(
        "manage",
        "manage covers all records, so the rule cannot have names, types, exceptTypes or deny",
      );
    }

    const isAny = (text: string): boolean => typeNumber(text) === Type.ANY;
    if (!deny && types.some(isAny))
      refuse(
        "types",
        "the type ANY may be used only in a rule with deny; to allow all types, omit types",
      );
    if (exceptTypes.some(isAny)) refuse("exceptTypes", "exceptTypes cannot contain the type ANY");
  })
  .register(z.globalRegistry, { description: "A rule. A record must meet all its conditions." });

export const rightsField = (doc: string) =>
  z
    .array(ruleFields)
    .optional()
    .register(z.globalRegistry, {
      description: `${doc} The first rule that matches decides, and everything else is refused.`,
    });
