// Simulates IAM policy evaluation for a role. Each input line is a query: {principal, policies, organization, requests:
// [{action, resource, context}]}. Each output line reports, per request, whether IAM allows it and which condition keys
// IAM does not support for it. `organization` lists the service control policies, excluding AWS's default full-access
// one.
import {createInterface} from 'node:readline'
import {runSimulation} from '@cloud-copilot/iam-simulate'

const ACCOUNT = '123456789012'
// A KMS key's own policy must also allow a request. The default policy leaves the decision to IAM.
const KEY_POLICY = {
  Version: '2012-10-17',
  Statement: [{Effect: 'Allow', Principal: {AWS: `arn:aws:iam::${ACCOUNT}:root`}, Action: 'kms:*', Resource: '*'}],
}
const FULL_ACCESS = {Version: '2012-10-17', Statement: [{Effect: 'Allow', Action: '*', Resource: '*'}]}

// The ARN of a snapshot that CopySnapshot creates ends in a literal asterisk, which a policy writes as `${*}`. The library
// would take it for a wildcard, which `snap-*` matches too. So both sides get a placeholder that no snapshot ID equals.
const NEW_SNAPSHOT = ':snapshot/new'
const resourceWithPlaceholder = resource => resource.replace(/:snapshot\/\*$/, NEW_SNAPSHOT)
const policyWithPlaceholder = policy => JSON.parse(JSON.stringify(policy).replaceAll(':snapshot/${*}', NEW_SNAPSHOT))

const named = policies => policies.map((policy, at) => ({name: String(at), policy: policyWithPlaceholder(policy)}))

async function judge({principal, policies, organization}, {action, resource, context}) {
  const answer = await runSimulation({
    request: {
      principal,
      action,
      resource: {resource: resourceWithPlaceholder(resource), accountId: ACCOUNT},
      contextVariables: {...context, 'aws:PrincipalArn': principal},
    },
    identityPolicies: named(policies),
    serviceControlPolicies: [{orgIdentifier: 'root', policies: named([FULL_ACCESS, ...organization])}],
    resourceControlPolicies: [],
    resourcePolicy: action.startsWith('kms:') ? KEY_POLICY : undefined,
  }, {})
  if (answer.resultType !== 'single') {
    throw new Error(`${action} on ${resource}: ${JSON.stringify(answer.errors ?? answer.resultType)}`)
  }
  return {allowed: answer.overallResult === 'Allowed', unknown: answer.result.ignoredContextKeys}
}

for await (const line of createInterface({input: process.stdin})) {
  const question = JSON.parse(line)
  const answer = await Promise.all(question.requests.map(request => judge(question, request))).catch(error => String(error))
  process.stdout.write(JSON.stringify(answer) + '\n')
}
