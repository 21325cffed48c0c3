// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { addressFromText } from "../../../../src/base/common/address.ts";
import { Type, typeNumber } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import type { RRset } from "../../../../src/dns/zone/records.ts";
import { findZoneHeader } from "../../../../src/serving/table/find-zone.ts";
import { readZoneHeader } from "../../../../src/serving/table/table-image.ts";
import { zoneNode } from "../../../../src/serving/table/zone-records.ts";
import { fillHintsForTransfer } from "../../../../src/serving/transfer/hints.ts";
import { apexText, applied, builtZone, newImage } from "../../../support/table/tables.ts";
import { flattenedOf } from "../../../support/zones/flattened.ts";

const APEX = "example.org.";
const LINES = `$TTL 300
www A 192.0.2.1
www A 192.0.2.2
www 60 AAAA 2001:db8::1
cut NS ns.cut
ns.cut A 192.0.2.3
a HTTPS 1 WWW alpn=h2 ipv4hint=auto port=1 ipv6hint=auto
a HTTPS 2 . ipv4hint=auto
b HTTPS 1 x.example.net. ipv4hint=auto port=1
c HTTPS 1 ns.cut ipv4hint=auto
d HTTPS 0 www ipv4hint=auto
e HTTPS 1 geo ipv4hint=auto ipv6hint=auto
`;

/** The HTTPS of an owner as it goes out: TTL and records. */
function filled(owner: string, flattened: readonly RRset[] = []): (string | number)[] {
  const image = newImage(1 << 20);
  const { root } = applied(image, { revision: 1, put: [builtZone(APEX, apexText() + LINES)] });
  const { views } = image;
  const header = readZoneHeader(views, findZoneHeader(views, root, nameFromText(APEX)!));
  assert.ok(header.hinted);
  const node = zoneNode(views, header, nameFromText(`${owner}.${APEX}`)!)!;
  const { ttl, rdatas } = fillHintsForTransfer(
    views,
    header,
    node.rrsets.get(Type.HTTPS)!,
    flattenedOf(flattened),
  );
  return [ttl, ...rdatas.map((rdata) => rdataToText(Type.HTTPS, rdata))];
}

test("a static target gives its addresses with the lowest TTL", () => {
  assert.deepEqual(filled("a"), [
    60,
    '1 WWW.example.org. alpn="h2" port=1 ipv4hint=192.0.2.1,192.0.2.2 ipv6hint=2001:db8::1',
    "2 .",
  ]);
});

test("targets outside the zone or below a cut, and AliasMode, give no hints", () => {
  assert.deepEqual(filled("b"), [300, "1 x.example.net. port=1"]);
  assert.deepEqual(filled("c"), [300, "1 ns.cut.example.org."]);
  assert.deepEqual(filled("d"), [300, "0 www.example.org."]);
});

test("a steered target gives its flattened addresses, or nothing", () => {
  assert.deepEqual(filled("e"), [300, "1 geo.example.org."]);
  const owner = nameFromText("geo.example.org.")!;
  const rdatas = ["192.0.2.80", "198.51.100.80"].map((text) => addressFromText(text)!);
  assert.deepEqual(filled("e", [{ owner, type: typeNumber("A"), ttl: 30, rdatas }]), [
    30,
    "1 geo.example.org. ipv4hint=192.0.2.80,198.51.100.80",
  ]);
});
