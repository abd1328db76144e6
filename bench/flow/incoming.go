package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/incoming"
)

// incoming fires a backlog of rows from SQL, and the same events from Go. No deliveries run alongside them.
func (b bench) incoming(ctx context.Context) (results []result, err error) {
	const keys, goal = 1000, 3000 // the goal is in rows a second
	n := b.scaled(30_000)
	fromGo := func(p *program) (time.Duration, error) {
		began := time.Now()
		err := p.fire(ctx, n, func(i int) job { return jobOf(i % keys) })
		return time.Since(began), err
	}
	fromSQL := func(p *program) (time.Duration, error) {
		insert := `INSERT INTO incoming (name, payload) VALUES `
		if b.onMySQL {
			insert = `INSERT INTO #incoming (name, payload) VALUES `
		}
		rows := make([]string, n)
		for i := range rows {
			rows[i] = fmt.Sprintf(`('job', '{"Keys": ["%d"]}')`, i%keys)
		}
		err := p.exec(ctx, insert+strings.Join(rows, ","))
		began := time.Now()
		incoming.New(p.store, waybill.DefaultLane, log).Once(ctx)
		took := time.Since(began)
		left, stateErr := incoming.TableOf(p.store).State(ctx)
		if left.Waiting+left.Failed > 0 {
			err = fmt.Errorf("rows were not fired: %+v", left)
		}
		return took, errors.Join(err, stateErr)
	}
	for _, load := range []struct {
		name string
		setup
	}{{"without Flow", setup{}}, {"1000 ordered keys", setup{flow: ordered()}}} {
		trial := func(fire func(*program) (time.Duration, error)) func() (float64, error) {
			return func() (rate float64, err error) {
				err = b.with(ctx, load.setup, func(p *program) error {
					took, err := fire(p)
					rate = float64(n) / took.Seconds()
					return err
				})
				return rate, err
			}
		}
		rates, err := b.alternate(trial(fromSQL), trial(fromGo))
		if err != nil {
			return nil, err
		}
		results = append(results, result{
			What: "incoming rows a second, " + load.name, Value: rates[0],
			Against: "FireAll", Base: rates[1], AtLeast: min(1, math.Ceil(100*goal/rates[1])/100),
		})
	}
	return results, nil
}
