// core: the APIs about authentication and authorization: SASL, SCRAM credentials, delegation tokens, ACLs.
import { defineApi } from "../api.ts";
import { field, list } from "../schema.ts";

export const SaslHandshake = defineApi("SaslHandshake", {
  key: 17,
  versions: "0-1",
  offered: "0-1",
  flexible: "none",
  request: [field("mechanism", "string", "0+")],
  response: [field("errorCode", "int16", "0+"), field("mechanisms", "[]string", "0+")],
  errorResponse: (_, { code }) => ({ errorCode: code, mechanisms: [] }),
});

export const SaslAuthenticate = defineApi("SaslAuthenticate", {
  key: 36,
  versions: "0-2",
  offered: "0-2",
  flexible: "2+",
  request: [field("authBytes", "bytes", "0+")],
  response: [
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+"),
    field("authBytes", "bytes", "0+"),
    field("sessionLifetimeMs", "int64", "1+; ignorable"),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const DescribeUserScramCredentials = defineApi("DescribeUserScramCredentials", {
  key: 50,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [list("users", "UserName", "0+; null 0+", [field("name", "string", "0+")])],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+"),
    list("results", "DescribeUserScramCredentialsResult", "0+", [
      field("user", "string", "0+"),
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "0+; null 0+"),
      list("credentialInfos", "CredentialInfo", "0+", [
        field("mechanism", "int8", "0+"),
        field("iterations", "int32", "0+"),
      ]),
    ]),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const AlterUserScramCredentials = defineApi("AlterUserScramCredentials", {
  key: 51,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [
    list("deletions", "ScramCredentialDeletion", "0+", [
      field("name", "string", "0+"),
      field("mechanism", "int8", "0+"),
    ]),
    list("upsertions", "ScramCredentialUpsertion", "0+", [
      field("name", "string", "0+"),
      field("mechanism", "int8", "0+"),
      field("iterations", "int32", "0+"),
      field("salt", "bytes", "0+"),
      field("saltedPassword", "bytes", "0+"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("results", "AlterUserScramCredentialsResult", "0+", [
      field("user", "string", "0+"),
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "0+; null 0+"),
    ]),
  ],
  errorResponse: ({ deletions, upsertions }, { code, message }) => {
    const users = new Set([...deletions, ...upsertions].map(({ name }) => name));
    return { results: [...users].map((user) => ({ user, errorCode: code, errorMessage: message })) };
  },
});

export const CreateDelegationToken = defineApi("CreateDelegationToken", {
  key: 38,
  versions: "0-3",
  flexible: "2+",
  request: [
    field("ownerPrincipalType", "string", "3+; null 3+"),
    field("ownerPrincipalName", "string", "3+; null 3+"),
    list("renewers", "CreatableRenewers", "0+", [
      field("principalType", "string", "0+"),
      field("principalName", "string", "0+"),
    ]),
    field("maxLifetimeMs", "int64", "0+"),
  ],
  response: [
    field("errorCode", "int16", "0+"),
    field("principalType", "string", "0+"),
    field("principalName", "string", "0+"),
    field("tokenRequesterPrincipalType", "string", "3+"),
    field("tokenRequesterPrincipalName", "string", "3+"),
    field("issueTimestampMs", "int64", "0+"),
    field("expiryTimestampMs", "int64", "0+"),
    field("maxTimestampMs", "int64", "0+"),
    field("tokenId", "string", "0+"),
    field("hmac", "bytes", "0+"),
    field("throttleTimeMs", "int32", "0+"),
  ],
});

export const RenewDelegationToken = defineApi("RenewDelegationToken", {
  key: 39,
  versions: "0-2",
  flexible: "2+",
  request: [field("hmac", "bytes", "0+"), field("renewPeriodMs", "int64", "0+")],
  response: [
    field("errorCode", "int16", "0+"),
    field("expiryTimestampMs", "int64", "0+"),
    field("throttleTimeMs", "int32", "0+"),
  ],
});

export const ExpireDelegationToken = defineApi("ExpireDelegationToken", {
  key: 40,
  versions: "0-2",
  flexible: "2+",
  request: [field("hmac", "bytes", "0+"), field("expiryTimePeriodMs", "int64", "0+")],
  response: [
    field("errorCode", "int16", "0+"),
    field("expiryTimestampMs", "int64", "0+"),
    field("throttleTimeMs", "int32", "0+"),
  ],
});

export const DescribeDelegationToken = defineApi("DescribeDelegationToken", {
  key: 41,
  versions: "0-3",
  flexible: "2+",
  request: [
    list("owners", "DescribeDelegationTokenOwner", "0+; null 0+", [
      field("principalType", "string", "0+"),
      field("principalName", "string", "0+"),
    ]),
  ],
  response: [
    field("errorCode", "int16", "0+"),
    list("tokens", "DescribedDelegationToken", "0+", [
      field("principalType", "string", "0+"),
      field("principalName", "string", "0+"),
      field("tokenRequesterPrincipalType", "string", "3+"),
      field("tokenRequesterPrincipalName", "string", "3+"),
      field("issueTimestamp", "int64", "0+"),
      field("expiryTimestamp", "int64", "0+"),
      field("maxTimestamp", "int64", "0+"),
      field("tokenId", "string", "0+"),
      field("hmac", "bytes", "0+"),
      list("renewers", "DescribedDelegationTokenRenewer", "0+", [
        field("principalType", "string", "0+"),
        field("principalName", "string", "0+"),
      ]),
    ]),
    field("throttleTimeMs", "int32", "0+"),
  ],
});

export const DescribeAcls = defineApi("DescribeAcls", {
  key: 29,
  versions: "0-3",
  flexible: "2+",
  offered: "1-3",
  request: [
    field("resourceTypeFilter", "int8", "0+"),
    field("resourceNameFilter", "string", "0+; null 0+"),
    field("patternTypeFilter", "int8", "1+; = 3"),
    field("principalFilter", "string", "0+; null 0+"),
    field("hostFilter", "string", "0+; null 0+"),
    field("operation", "int8", "0+"),
    field("permissionType", "int8", "0+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+"),
    list("resources", "DescribeAclsResource", "0+", [
      field("resourceType", "int8", "0+"),
      field("resourceName", "string", "0+"),
      field("patternType", "int8", "1+; = 3"),
      list("acls", "AclDescription", "0+", [
        field("principal", "string", "0+"),
        field("host", "string", "0+"),
        field("operation", "int8", "0+"),
        field("permissionType", "int8", "0+"),
      ]),
    ]),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const CreateAcls = defineApi("CreateAcls", {
  key: 30,
  versions: "0-3",
  flexible: "2+",
  offered: "1-3",
  request: [
    list("creations", "AclCreation", "0+", [
      field("resourceType", "int8", "0+"),
      field("resourceName", "string", "0+"),
      field("resourcePatternType", "int8", "1+; = 3"),
      field("principal", "string", "0+"),
      field("host", "string", "0+"),
      field("operation", "int8", "0+"),
      field("permissionType", "int8", "0+"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("results", "AclCreationResult", "0+", [
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "0+; null 0+"),
    ]),
  ],
  errorResponse: ({ creations }, { code, message }) => ({
    results: creations.map(() => ({ errorCode: code, errorMessage: message })),
  }),
});

export const DeleteAcls = defineApi("DeleteAcls", {
  key: 31,
  versions: "0-3",
  flexible: "2+",
  offered: "1-3",
  request: [
    list("filters", "DeleteAclsFilter", "0+", [
      field("resourceTypeFilter", "int8", "0+"),
      field("resourceNameFilter", "string", "0+; null 0+"),
      field("patternTypeFilter", "int8", "1+; = 3"),
      field("principalFilter", "string", "0+; null 0+"),
      field("hostFilter", "string", "0+; null 0+"),
      field("operation", "int8", "0+"),
      field("permissionType", "int8", "0+"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("filterResults", "DeleteAclsFilterResult", "0+", [
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "0+; null 0+"),
      list("matchingAcls", "DeleteAclsMatchingAcl", "0+", [
        field("errorCode", "int16", "0+"),
        field("errorMessage", "string", "0+; null 0+"),
        field("resourceType", "int8", "0+"),
        field("resourceName", "string", "0+"),
        field("patternType", "int8", "1+; = 3"),
        field("principal", "string", "0+"),
        field("host", "string", "0+"),
        field("operation", "int8", "0+"),
        field("permissionType", "int8", "0+"),
      ]),
    ]),
  ],
  errorResponse: ({ filters }, { code, message }) => ({
    filterResults: filters.map(() => ({ errorCode: code, errorMessage: message })),
  }),
});
