// SPDX-License-Identifier: Apache-2.0
/** `azimuth import nsd`: converts an nsd.conf to azimuth.yaml (nsd.conf(5) of NSD 4). */

import { buildImport } from "../build-import.ts";
import { addKey, type Draft, type Imported, note, type ReadText } from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { fillServer, ZONES_FOLDER } from "./listen.ts";
import { type Attribute, fillSettings } from "./settings.ts";
import {
  expandPatterns,
  groupIntoSections,
  parseAttributes,
  readLastValue,
  type Section,
} from "./text.ts";
import { readTlsAuths } from "./tls.ts";
import { readNsdZoneList } from "./zone-list.ts";
import { addZone } from "./zones.ts";

export function importNsd(file: string, read: ReadText, zonesFolder?: string): Imported {
  const fill = (draft: Draft) =>
    fillDraft(draft, groupIntoSections(parseAttributes(file, read, 0, { file, line: 0 })), read);
  return buildImport(file, fill, zonesFolder);
}

/** The TTL of a record without one, before any $TTL. */
const DEFAULT_TTL_SECS = 3600;

function fillDraft(draft: Draft, sections: readonly Section[], read: ReadText): void {
  const listSections = (name: string) => sections.filter((section) => section.name === name);
  const server = listSections("server").flatMap((section) => section.attributes);
  fillServer(draft, server);
  fillSettings(draft, server);

  for (const { at, attributes } of listSections("key")) {
    const [name, algorithm, secret] = ["name", "algorithm", "secret"].map((key) =>
      readLastValue(attributes, key),
    );
    // `sha256` is short for `hmac-sha256`, which is also the default.
    const hash = algorithm!.replace(/^hmac-/i, "") || "sha256";
    addKey(draft, at, { name: name!, algorithm: `hmac-${hash}`, secret: secret! });
  }

  for (const section of sections) {
    if (["server", "key", "pattern", "zone", "tls-auth"].includes(section.name)) continue;
    if (section.attributes.length === 0) continue;
    noteUnmapped(draft, section.at, `the section ${section.name}`);
  }

  const patterns = new Map(
    listSections("pattern").map((section) => [
      readLastValue(section.attributes, "name"),
      section.attributes,
    ]),
  );
  const folder = readLastValue(server, "zonesdir") || ZONES_FOLDER;
  draft.zoneSyntax = { folder, ttlSecs: DEFAULT_TTL_SECS };
  const authSections = listSections("tls-auth").map(({ attributes }) => attributes);
  const auths = readTlsAuths(authSections, server, folder);
  const needsCertificate = readLastValue(server, "tls-auth-xfr-only") === "yes";

  const resolveAttributes = (attributes: readonly Attribute[]): readonly Attribute[] => {
    const expanded = expandPatterns(draft, attributes, patterns, 0);
    // With `tls-auth-xfr-only`, NSD ignores a `provide-xfr` that names no `tls-auth`. Its values
    // are the address, the key (or NOKEY or BLOCKED), and then the `tls-auth`.
    const isIgnored = ({ key, values }: Attribute): boolean =>
      needsCertificate && key === "provide-xfr" && values.length < 3 && values[1] !== "BLOCKED";
    for (const { at } of expanded.filter(isIgnored))
      note(draft, at, "provide-xfr is left out: with tls-auth-xfr-only it needs a tls-auth");
    return expanded.filter((attribute) => !isIgnored(attribute));
  };

  const resolvedPatterns = new Map(
    [...patterns].map(([name, attributes]) => [name, resolveAttributes(attributes)]),
  );
  // A zone added with nsd-control needs a pattern, so without patterns there are none.
  const added = patterns.size === 0 ? [] : readNsdZoneList(draft, server, folder, read);
  for (const zone of [...added, ...listSections("zone")]) {
    addZone(draft, zone, resolveAttributes(zone.attributes), {
      folder,
      patterns: resolvedPatterns,
      auths,
    });
  }
}
