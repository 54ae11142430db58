#!/bin/sh
# Replaces the outdated pods of the StatefulSets in the arguments, and ends when all their pods are current and ready.
#
# Kubernetes's rolling update of a Parallel StatefulSet stops a ready pod even while another one is down, which ends
# the quorum. So this script evicts the pods. Kubernetes refuses an eviction that the disruption budget doesn't allow,
# and allows that of a pod that isn't ready if it is the only one. Two kinds of pods serve nobody, and are deleted
# whatever the budget says: one whose container doesn't run, and all if none is ready.
set -u
account=/var/run/secrets/kubernetes.io/serviceaccount
host=$KUBERNETES_SERVICE_HOST
case $host in *:*) host="[$host]" ;; esac
server=https://$host:$KUBERNETES_SERVICE_PORT
space=namespaces/$(cat "$account/namespace")

# request PATH [OPTION…] prints the answer as JSON in one line.
request() {
  path=$1
  shift
  printf 'Authorization: Bearer %s\n' "$(cat "$account/token")" |
    curl -q -sf --noproxy '*' -m 20 --cacert "$account/ca.crt" -H @- -H 'Content-Type: application/json' "$@" \
      "$server/$path?pretty=false"
}

# field JSON NAME prints the first text or number of that name.
field() { printf %s "$1" | grep -o "\"$2\":\"\\?[0-9a-z][0-9a-z.-]*" | head -1 | sed 's/.*[:"]//'; }

# replace POD JSON READY asks for the end of an outdated pod, and prints what it waits for.
replace() {
  options="{\"preconditions\":{\"uid\":\"$(field "$2" uid)\"}}"
  if [ -n "$(field "$2" deletionTimestamp)" ]; then
    echo "$1 is stopping"
  elif [ "$3" = 0 ] || ! printf %s "$2" | grep -q '"state":{"running"'; then
    request "api/v1/$space/pods/$1" -X DELETE -d "$options" > /dev/null
    echo "$1 is deleted: it serves nobody"
  elif request "api/v1/$space/pods/$1/eviction" > /dev/null -d \
    "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"$1\"},\"deleteOptions\":$options}"; then
    echo "$1 is stopping"
  else
    echo "$1 waits until the other pods are ready"
  fi
}

# advance STATEFULSET prints what is left to do, or nothing.
advance() {
  object=$(request "apis/apps/v1/$space/statefulsets/$1") || { echo "$1 can't be read" && return; }
  [ "$(field "$object" observedGeneration)" = "$(field "$object" generation)" ] || { echo "$1 has changed" && return; }
  ready=$(field "$object" readyReplicas) number=$(field "$object" replicas)
  [ "${ready:-0}" -ge "$number" ] || echo "${ready:-0} of $number pods of $1 are ready"
  while [ $((number -= 1)) -ge 0 ]; do
    if ! pod=$(request "api/v1/$space/pods/$1-$number"); then
      echo "$1-$number is missing"
    elif [ "$(field "$pod" controller-revision-hash)" != "$(field "$object" updateRevision)" ]; then
      replace "$1-$number" "$pod" "${ready:-0}"
    fi
  done
}

said=
while left=$(for name; do advance "$name"; done) && [ -n "$left" ]; do
  [ "$left" = "$said" ] || echo "$left"
  said=$left
  sleep 2
done
echo "all pods are current and ready"
