// SPDX-License-Identifier: Apache-2.0
/** Zones that take UPDATEs, and a client that holds their key. */
import { connect } from "node:net";
import type { TestContext } from "node:test";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { composeMessage, composeQuery } from "../../../src/dns/protocol/compose.ts";
import { Opcode } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { signRequest, type TsigKey } from "../../../src/dns/protocol/tsig.ts";
import { tsigCrypto } from "../../../src/runtime/net/tsig.ts";
import { createSite, type Site, until } from "../daemon.ts";
import { ask, askUdp, framed, parse } from "../daemon-client.ts";
import { recordOf } from "./transfers.ts";

const secret = Buffer.alloc(32, 7);
/** Of the key `k1`, in base64. */
export const UPDATE_SECRET = secret.toString("base64");

/** Lines of knot.conf: the ACL `update` admits that key. */
export const KNOT_UPDATE_ACL = `key:
  - id: k1
    algorithm: hmac-sha256
    secret: ${UPDATE_SECRET}
acl:
  - id: update
    key: k1
    action: update`;
const K1: TsigKey = {
  ...{ name: nameFromText("k1.")!, algorithm: "hmac-sha256", secret: new Uint8Array(secret) },
};

/** A server for `NAME.example` of each name. */
export function dynamicSite(t: TestContext, names: readonly string[], node: object = {}): Site {
  const zone = (name: string) => [
    `${name}.example`,
    { file: `${name}.zone`, allowUpdate: [{ key: "k1" }] },
  ];
  return createSite(t, {
    node: { watch: false, ...node },
    keys: { k1: { algorithm: "hmac-sha256", secret: UPDATE_SECRET } },
    zones: Object.fromEntries(names.map(zone)),
  });
}

/** One of its zones: its owners are asked and changed by their names in it. */
export interface Dynamic {
  /** RCODE of an UPDATE with these records, over TCP; null if no answer came. */
  update(...lines: readonly string[]): Promise<number | null>;
  ask(name: string, type?: string): Promise<readonly string[]>;
  serial(): Promise<number>;
  serves(name: string, addresses: readonly string[]): Promise<true>;
}

export function dynamicZone(server: BoundAddress, name: string): Dynamic {
  return updatedZone(server, `${name}.example.`, K1);
}

/** The same of any zone, with any key. */
export function updatedZone(
  server: BoundAddress & { readonly from?: string },
  apex: string,
  key: TsigKey,
): Dynamic {
  const full = (owner: string): string => (owner === "@" ? apex : `${owner}.${apex}`);
  const zone: Dynamic = {
    update(...lines) {
      const empty = composeQuery({ name: apex, type: "SOA", opcode: Opcode.UPDATE });
      const authorities = lines.map((line) => recordOf(line.replace(/^\S+/, full)));
      const message = composeMessage({ ...parse(empty), authorities });
      const { octets } = signRequest(message, key, Math.floor(Date.now() / 1000), tsigCrypto);
      return new Promise((resolve) => {
        const { port, host, from } = server;
        const to = { port, host, ...(from && { localAddress: from }) };
        const socket = connect(to, () => socket.write(framed(octets)));
        socket.on("data", (chunk) => {
          resolve(parse(new Uint8Array(chunk.subarray(2))).rcode);
          socket.destroy();
        });
        socket.on("error", () => resolve(null));
        socket.on("close", () => resolve(null));
      });
    },
    ask: (owner, type) => ask(server, full(owner), type),
    async serial() {
      const { message } = await askUdp(server, { name: apex, type: "SOA" });
      const { rdata } = message.answers[0]!;
      return new DataView(rdata.buffer, rdata.byteOffset).getUint32(rdata.length - 20);
    },
    serves: (owner, addresses) =>
      until(`${owner} is ${addresses}`, async () =>
        String(await zone.ask(owner)) === String(addresses) ? true : null,
      ),
  };
  return zone;
}
