package health

import (
	"testing"
	"time"
)

func TestTenants(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		shop Tenant
		want Code
	}{
		{Tenant{Clients: 69}, ""},
		{Tenant{Clients: 70}, ManyClients},
		{Tenant{Clients: 7, MaxClients: 10}, ""},
		{Tenant{Clients: 8, MaxClients: 10}, ManyClients},
		{Tenant{Refused: map[string]time.Time{"searches": now}}, ClientsRefused},
		{Tenant{Refused: map[string]time.Time{"searches": now.Add(-2 * time.Minute), "disk_space": now}}, ""},
	} {
		tc.shop.Namespace = "shop"
		var got Code
		for _, f := range clients(&Picture{Now: now, MaxClients: 100, Tenants: []Tenant{{Clients: 10}, tc.shop}}) {
			if got += f.Code; f.Partition != "shop" {
				t.Errorf("%+v blames another namespace", f)
			}
		}
		if got != tc.want {
			t.Errorf("%+v: got %q, want %q", tc.shop, got, tc.want)
		}
	}
}
