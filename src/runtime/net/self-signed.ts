// SPDX-License-Identifier: Apache-2.0
/**
 * Makes a self-signed certificate for an API that has no other one.
 *
 * It does not use @peculiar/x509, as the cluster does: once loaded, that library keeps about 25 MiB, which is
 * a sixth of a small server. Only the names vary in this certificate, and nothing is parsed here.
 *
 * RFC 5280 §4.1, §4.2.1; RFC 5758 §3.2.
 */
import { generateKeyPairSync, randomBytes, sign, X509Certificate } from "node:crypto";
import { parseAddress } from "../../steering/geo/prefix.ts";

export interface Pem {
  readonly certificate: string;
  readonly key: string;
}

/** In the state folder. */
export const API_CERTIFICATE_NAME = "api.crt";

/** Whether clients that use this host name or address accept the certificate. */
export function coversName(pem: string | Buffer, name: string): boolean {
  const certificate = new X509Certificate(pem);
  const match =
    parseAddress(name) === null ? certificate.checkHost(name) : certificate.checkIP(name);
  return match !== undefined;
}

/** Clients know it by its fingerprint, so that a new one costs each of them a visit. */
const YEARS = 10;

/** For these host names and addresses; the first is also its common name. */
export function makeSelfSigned(names: readonly string[], now: Date = new Date()): Pem {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  // Clocks of clients may be behind.
  const begin = new Date(now.getTime() - 86_400_000);
  const end = new Date(now);
  end.setUTCFullYear(now.getUTCFullYear() + YEARS);
  // The common name has 64 characters at most.
  const commonName = [...(names[0] ?? "azimuth")].slice(0, 64).join("");
  const holder = sequence(tagged(0x31, sequence(oid("550403"), tagged(0x0c, utf8(commonName)))));
  const signedBy = sequence(oid("2a8648ce3d040302"));
  const body = sequence(
    tagged(0xa0, tagged(0x02, Buffer.from([2]))),
    // Positive, and never beginning with a zero octet.
    tagged(0x02, Buffer.concat([Buffer.from([1]), randomBytes(15)])),
    signedBy,
    holder,
    sequence(time(begin), time(end)),
    holder,
    publicKey.export({ type: "spki", format: "der" }),
    tagged(0xa3, sequence(...extensions(names))),
  );
  const signature = sign("sha256", body, privateKey);
  const whole = sequence(body, signedBy, tagged(0x03, Buffer.from([0]), signature));
  const lines = whole.toString("base64").replace(/.{1,64}/g, "$&\n");
  return {
    certificate: `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`,
    key: String(privateKey.export({ type: "pkcs8", format: "pem" })),
  };
}

function extensions(names: readonly string[]): readonly Buffer[] {
  const critical = tagged(0x01, Buffer.from([0xff]));
  const alternatives = names.map((name) => {
    const address = parseAddress(name);
    return address === null
      ? tagged(0x82, Buffer.from(name, "latin1"))
      : tagged(0x87, Buffer.from(address.octets));
  });
  return [
    // basicConstraints: it signs nothing but itself.
    sequence(oid("551d13"), critical, tagged(0x04, sequence())),
    // keyUsage: digitalSignature.
    sequence(oid("551d0f"), critical, tagged(0x04, tagged(0x03, Buffer.from([7, 0x80])))),
    // extKeyUsage: serverAuth, clientAuth.
    sequence(
      oid("551d25"),
      tagged(0x04, sequence(oid("2b06010505070301"), oid("2b06010505070302"))),
    ),
    sequence(oid("551d11"), tagged(0x04, sequence(...alternatives))),
  ];
}

const sequence = (...parts: readonly Uint8Array[]): Buffer => tagged(0x30, ...parts);
const oid = (octets: string): Buffer => tagged(0x06, Buffer.from(octets, "hex"));
const utf8 = (text: string): Buffer => Buffer.from(text, "utf8");

/** GeneralizedTime is for years from 2050 on only. */
function time(at: Date): Buffer {
  const digits = at.toISOString().replace(/[-:T]|\..*/g, "");
  return at.getUTCFullYear() < 2050
    ? tagged(0x17, utf8(`${digits.slice(2)}Z`))
    : tagged(0x18, utf8(`${digits}Z`));
}

/** One value of DER. Its parts have less than 64 KiB. */
function tagged(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.concat([Buffer.from([tag, ...size]), content]);
}
