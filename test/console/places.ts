// SPDX-License-Identifier: Apache-2.0
/** Places for maps with many POPs. */

/** Countries in which a large CDN has POPs; a third of them are in Europe. */
export const SIXTY = [
  "DE GB FR NL ES IT PL SE NO FI DK IE PT CH AT CZ RO GR UA BG",
  "US CA MX PA CO PE CL AR BR EC PR ZA NG KE EG MA GH AO TR IL",
  "AE SA PK IN BD LK TH VN MY SG ID PH HK TW KR JP CN AU NZ KZ",
].flatMap((row) => row.split(" "));
