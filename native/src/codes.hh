// SPDX-License-Identifier: Apache-2.0
//
// DNS protocol numbers that the kernel uses: RCODEs, classes and types. Twin:
// src/serving/answer/codes.ts.
#pragma once

#include <cstdint>

namespace azimuth {

constexpr uint32_t rcode_noerror = 0;
constexpr uint32_t rcode_formerr = 1;
constexpr uint32_t rcode_servfail = 2;
constexpr uint32_t rcode_nxdomain = 3;
constexpr uint32_t rcode_notimp = 4;
constexpr uint32_t rcode_refused = 5;
constexpr uint32_t rcode_yxdomain = 6;
// The low four bits of BADCOOKIE, 23; OPT has the rest.
constexpr uint32_t rcode_badcookie = 7;

constexpr uint32_t class_in = 1;
constexpr uint32_t class_chaos = 3;
// QCLASS `*` is answered as IN, our only class, but without the AA bit (RFC 1035 §6.2).
constexpr uint32_t class_any = 255;

constexpr uint32_t type_a = 1;
constexpr uint32_t type_ns = 2;
constexpr uint32_t type_cname = 5;
constexpr uint32_t type_soa = 6;
constexpr uint32_t type_hinfo = 13;
constexpr uint32_t type_txt = 16;
constexpr uint32_t type_aaaa = 28;
constexpr uint32_t type_dname = 39;
constexpr uint32_t type_opt = 41;
constexpr uint32_t type_ds = 43;
constexpr uint32_t type_rrsig = 46;
constexpr uint32_t type_nsec = 47;
// HTTPS is the next number.
constexpr uint32_t type_svcb = 64;
constexpr uint32_t type_tsig = 250;
constexpr uint32_t type_ixfr = 251;
constexpr uint32_t type_axfr = 252;
constexpr uint32_t type_any = 255;
constexpr uint32_t type_reflect = 65453;

// Values in the data of REFLECT, our private type that answers with the client's address: first its
// modes, then one bit for each type that it answers.
constexpr uint32_t reflect_client = 1;
constexpr uint32_t reflect_resolver = 2;
constexpr uint32_t reflect_subnet = 3;
constexpr uint32_t reflect_both = 4;
constexpr uint32_t reflect_a = 1;
constexpr uint32_t reflect_aaaa = 2;
constexpr uint32_t reflect_txt = 4;

// Service parameters that are hints (RFC 9460 §14.3.2).
constexpr uint32_t key_ipv4hint = 4;
constexpr uint32_t key_ipv6hint = 6;

}  // namespace azimuth
