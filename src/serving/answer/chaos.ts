// SPDX-License-Identifier: Apache-2.0
/**
 * Answers queries of class CH about the server: `id.server` and `hostname.bind` return its
 * identity, `version.server` and `version.bind` its version (RFC 4892 §3, §3.1).
 *
 * Values that are turned off, and all other names of that class, are REFUSED. Twin:
 * native/src/kernel/chaos.cc.
 */
import { COUNTER_CHAOS } from "../../base/layout/gen/counters.ts";
import {
  SETTINGS_SERVER_ID,
  SETTINGS_SERVER_ID_SIZE,
  SETTINGS_VERSION,
  SETTINGS_VERSION_SIZE,
} from "../../base/layout/gen/settings.ts";
import { CLASS_CHAOS, TYPE_ANY, TYPE_TXT } from "./codes.ts";
import { identitySize, putIdentity } from "./identity.ts";
import type { Kernel, NameScratch } from "./scratch.ts";
import { beginRR, RR_HEAD_SIZE } from "./writer.ts";

const ID_SERVER = labelsToWire(["id", "server"]);
const HOSTNAME_BIND = labelsToWire(["hostname", "bind"]);
const VERSION_SERVER = labelsToWire(["version", "server"]);
const VERSION_BIND = labelsToWire(["version", "bind"]);

function labelsToWire(labels: readonly string[]): Uint8Array {
  const octets = labels.flatMap((label) => [
    label.length,
    ...Array.from(label, (letter) => letter.charCodeAt(0)),
  ]);
  return Uint8Array.from([...octets, 0]);
}

/** Answers a question of class CH; false if the name is unknown or switched off. */
export function answerChaos(k: Kernel): boolean {
  const { out, name, question: q, settings, counters: c } = k;
  if (q.type !== TYPE_TXT && q.type !== TYPE_ANY) return false;
  const isId = isName(name, ID_SERVER) || isName(name, HOSTNAME_BIND);
  if (!isId && !isName(name, VERSION_SERVER) && !isName(name, VERSION_BIND)) return false;

  const sizeAt = isId ? SETTINGS_SERVER_ID_SIZE : SETTINGS_VERSION_SIZE;
  const from = isId ? SETTINGS_SERVER_ID : SETTINGS_VERSION;
  if (settings.u8[sizeAt] === 0) return false;

  const size = identitySize(k, sizeAt, from);
  const data = beginRR(out, name.labelPos[0]!, TYPE_TXT, 0, 1 + size);
  if (data < 0) return false;
  out.packet[data - RR_HEAD_SIZE + 5] = CLASS_CHAOS;
  out.packet[data] = size;
  putIdentity(k, from, data + 1, size);

  out.answers += 1;
  out.aa = 1;
  c[COUNTER_CHAOS] = c[COUNTER_CHAOS]! + 1;
  return true;
}

function isName(name: NameScratch, wire: Uint8Array): boolean {
  if (name.size !== wire.length) return false;
  for (let i = 0; i < wire.length; i += 1) if (name.octets[i] !== wire[i]) return false;
  return true;
}
