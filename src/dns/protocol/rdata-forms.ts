// SPDX-License-Identifier: Apache-2.0
/**
 * The expected format of each type's data, for error messages about incomplete records.
 *
 * `MX mail.example.org.` fails at its first token, which is not a number. That alone does not show
 * that the preference is missing. Types whose data is only written by programs are not included.
 */
import { Type } from "./iana.ts";

const PARAMETERS = "priority, name and parameters";

/** The parts in order, and an example. */
export const rdataForms: ReadonlyMap<number, readonly [parts: string, example: string]> = new Map([
  [Type.SOA, ["two names and five numbers", "ns1.example.org. admin.example.org. 1 1h 15m 4w 1h"]],
  [Type.MX, ["preference and name", "10 mail.example.org."]],
  [Type.SRV, ["priority, weight, port and name", "0 10 5060 sip.example.org."]],
  [Type.HTTPS, [PARAMETERS, "1 . alpn=h2"]],
  [Type.SVCB, [PARAMETERS, "1 dns.example.org. alpn=dot"]],
  [Type.CAA, ["flags, tag and value", '0 issue "ca.example.net"']],
  [Type.URI, ["priority, weight and address", '10 1 "https://www.example.org/"']],
  [
    Type.NAPTR,
    [
      "order, preference, flags, service, expression and name",
      '100 10 "S" "SIP+D2U" "" _sip._udp.example.org.',
    ],
  ],
]);

/**
 * Returns a hint on the type's syntax to append to an error message, or "" if the type has none.
 */
export function formText(type: number): string {
  const form = rdataForms.get(type);
  return form === undefined ? "" : `; write ${form[0]}, such as \`${form[1]}\``;
}
