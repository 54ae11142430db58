package s3

import (
	"regexp"
	"strings"
)

// regionName matches the names of Amazon's regions, such as eu-west-1 and us-gov-east-1.
var regionName = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-[0-9]+$`)

// partitionDomains has the domain of each of Amazon's partitions, by the prefix of its regions' names. All others,
// GovCloud too, have amazonaws.com. The source is partitions.json in Amazon's SDKs.
var partitionDomains = map[string]string{
	"cn-":      "amazonaws.com.cn",
	"eusc-":    "amazonaws.eu",
	"eu-isoe-": "cloud.adc-e.uk",
	"us-iso-":  "c2s.ic.gov",
	"us-isob-": "sc2s.sgov.gov",
	"us-isof-": "csp.hci.ic.gov",
}

// amazonHost returns the host of a service in a region, or "" if region can't be one of Amazon's.
func amazonHost(service, region string) string {
	if !regionName.MatchString(region) {
		return ""
	}
	for prefix, domain := range partitionDomains {
		if strings.HasPrefix(region, prefix) {
			return service + "." + region + "." + domain
		}
	}
	return service + "." + region + ".amazonaws.com"
}
