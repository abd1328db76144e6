//go:build soak

package postgres

import "testing"

// The plans at the size of a database that has been in use for a while:
//
//	go test -tags soak -run AtSize -v ./store/postgres

func TestPlansInEachStateAtSize(t *testing.T) { plansInEachState(t, 20_000, 200_000) }

func TestPlansBesideAHistoryAtSize(t *testing.T) { plansBesideAHistory(t, 1_000_000, 500_000) }
