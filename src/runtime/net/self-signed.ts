// SPDX-License-Identifier: Apache-2.0
/**
 * Makes a self-signed certificate for an API that has no other one. It writes the DER encoding by
 * hand.
 *
 * It does not use @peculiar/x509, as the cluster does: once loaded, that library keeps about 25 MiB, or 6 MiB
 * if it ran in a thread that has ended. Only the names vary in this certificate, and nothing is parsed here.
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

export function coversName(pem: string | Buffer, name: string): boolean {
  const certificate = new X509Certificate(pem);
  const match =
    parseAddress(name) === null ? certificate.checkHost(name) : certificate.checkIP(name);
  return match !== undefined;
}

/**
 * Clients pin the certificate by its fingerprint, so a new one means reconfiguring each of them.
 */
const VALID_YEARS = 10;

/**
 * Makes a key and a certificate for these host names and addresses. The first is also the common
 * name.
 */
export function makeSelfSigned(names: readonly string[], now: Date = new Date()): Pem {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });

  // Clocks of clients may be behind.
  const notBefore = new Date(now.getTime() - 86_400_000);
  const notAfter = new Date(now);
  notAfter.setUTCFullYear(now.getUTCFullYear() + VALID_YEARS);

  // The common name has 64 characters at most.
  const commonName = [...(names[0] ?? "azimuth")].slice(0, 64).join("");
  const subject = sequence(
    encodeDer(0x31, sequence(oid("550403"), encodeDer(0x0c, utf8(commonName)))),
  );
  // ecdsa-with-SHA256.
  const signatureAlgorithm = sequence(oid("2a8648ce3d040302"));

  // Version 3, serial number, algorithm, issuer, validity, subject, public key and extensions.
  const toBeSigned = sequence(
    encodeDer(0xa0, encodeDer(0x02, Buffer.from([2]))),
    // The serial number is positive, and never begins with a zero octet.
    encodeDer(0x02, Buffer.concat([Buffer.from([1]), randomBytes(15)])),
    signatureAlgorithm,
    subject,
    sequence(encodeTime(notBefore), encodeTime(notAfter)),
    subject,
    publicKey.export({ type: "spki", format: "der" }),
    encodeDer(0xa3, sequence(...encodeExtensions(names))),
  );

  const signature = sign("sha256", toBeSigned, privateKey);
  const certificateDer = sequence(
    toBeSigned,
    signatureAlgorithm,
    encodeDer(0x03, Buffer.from([0]), signature),
  );
  const lines = certificateDer.toString("base64").replace(/.{1,64}/g, "$&\n");
  return {
    certificate: `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`,
    key: String(privateKey.export({ type: "pkcs8", format: "pem" })),
  };
}

function encodeExtensions(names: readonly string[]): readonly Buffer[] {
  const critical = encodeDer(0x01, Buffer.from([0xff]));
  const altNames = names.map((name) => {
    const address = parseAddress(name);
    return address === null
      ? encodeDer(0x82, Buffer.from(name, "latin1"))
      : encodeDer(0x87, Buffer.from(address.octets));
  });

  return [
    // basicConstraints: it signs nothing but itself.
    sequence(oid("551d13"), critical, encodeDer(0x04, sequence())),
    // keyUsage: digitalSignature.
    sequence(oid("551d0f"), critical, encodeDer(0x04, encodeDer(0x03, Buffer.from([7, 0x80])))),
    // extKeyUsage: serverAuth, clientAuth.
    sequence(
      oid("551d25"),
      encodeDer(0x04, sequence(oid("2b06010505070301"), oid("2b06010505070302"))),
    ),
    /** subjectAltName. */
    sequence(oid("551d11"), encodeDer(0x04, sequence(...altNames))),
  ];
}

const sequence = (...parts: readonly Uint8Array[]): Buffer => encodeDer(0x30, ...parts);
const oid = (octets: string): Buffer => encodeDer(0x06, Buffer.from(octets, "hex"));
const utf8 = (text: string): Buffer => Buffer.from(text, "utf8");

/** Encodes UTCTime, or GeneralizedTime from the year 2050 on, as RFC 5280 requires. */
function encodeTime(date: Date): Buffer {
  const digits = date.toISOString().replace(/[-:T]|\..*/g, "");
  return date.getUTCFullYear() < 2050
    ? encodeDer(0x17, utf8(`${digits.slice(2)}Z`))
    : encodeDer(0x18, utf8(`${digits}Z`));
}

/** Encodes one DER value from its tag and content, which must be under 64 KiB. */
function encodeDer(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const lengthOctets =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.concat([Buffer.from([tag, ...lengthOctets]), content]);
}
